package transport

import (
	"context"
	"maps"
	"net"
	"slices"
	"time"
)

// No single time limit suits a dial. A resolver waits five seconds for each name server that is down,
// so the limit must be long. But TCP retries ever more rarely, and another address may work, so it must
// be short. So one patient attempt for each address goes on, while short ones follow each other.
const (
	shortAttempt   = 5 * time.Second
	patientAttempt = 30 * time.Second
	// An address that does not answer gives way to another one after giveWayAfter.
	giveWayAfter = time.Second
	// The result of an attempt is dropped after keepResult. That outlasts the pause of a peer, but not
	// the time for which the other host waits for a greeting.
	keepResult = 2 * maxPause
)

// connector opens connections to one host, without TLS and greetings. Only one goroutine may use it.
type connector struct {
	dialer *dialer
	// The other fields are set while attempts run.
	ctx     context.Context
	cancel  context.CancelFunc
	ended   chan *attempt
	patient map[string]time.Time // the deadline of the patient attempt for each address
}

type attempt struct {
	address string
	patient bool
	conn    net.Conn
	err     error
}

// connect begins an attempt, and waits for its result, or for that of an earlier attempt, whose address
// may differ. It returns ErrSlow if the attempt goes on. hasOthers reports whether there are further
// addresses to try.
func (c *connector) connect(ctx context.Context, address string, hasOthers func() bool) (_ net.Conn, dialed string, _ error) {
	began, own := time.Now(), c.begin(ctx, address)
	check := time.NewTicker(giveWayAfter)
	defer check.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, address, ctx.Err()
		case <-check.C:
			if hasOthers() || own.patient && time.Since(began) >= shortAttempt {
				return nil, address, ErrSlow
			}
		case a := <-c.ended:
			if a.patient {
				delete(c.patient, a.address)
			}
			if a.err == nil {
				c.stop()
				return a.conn, a.address, nil
			}
			if a == own || a.patient {
				return nil, a.address, a.err
			}
		}
	}
}

func (c *connector) begin(ctx context.Context, address string) *attempt {
	if c.cancel == nil {
		c.ctx, c.cancel = context.WithCancel(ctx)
		c.ended = make(chan *attempt)
		c.patient = map[string]time.Time{}
	}
	a := &attempt{address: address, patient: !c.awaits(address)}
	limit := shortAttempt
	if a.patient {
		limit = patientAttempt
		c.patient[address] = time.Now().Add(patientAttempt)
	}
	wanted, ended := c.ctx, c.ended
	c.dialer.crew.start(jobDial, func() {
		ctx, cancel := context.WithTimeout(wanted, limit)
		defer cancel()
		a.conn, a.err = c.dialer.connect(ctx, address)
		select {
		case ended <- a:
			return
		case <-wanted.Done():
		case <-time.After(keepResult):
		}
		if a.err == nil {
			hangUp(a.conn) // nothing was sent
		}
	})
	return a
}

// awaits reports whether a patient attempt for an address may still succeed.
func (c *connector) awaits(address string) bool { return time.Now().Before(c.patient[address]) }

func (c *connector) awaitsAny() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.patient)), c.awaits)
}

// stop cancels all attempts. It does not wait for them: each closes a connection that comes too late.
func (c *connector) stop() {
	if c.cancel != nil {
		c.cancel()
		c.ctx = nil
		c.cancel = nil
		c.ended = nil
		c.patient = nil
	}
}
