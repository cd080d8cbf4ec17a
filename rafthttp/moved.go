package rafthttp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"time"
)

// A member that lags may have an old URL of its leader. The new one is in the log, but the leader
// sends no more entries until it gets an answer. So the Transport must find the leader by itself.

// dial opens a stream to p, at its URL or else at one of otherURLs. The caller sets only the fields
// kind and bodyIsData of h. The error is that of p's own URL.
func (t *Transport) dial(ctx context.Context, p *peer, h hello) (*conn, error) {
	base := p.base()
	c, err := t.dialAt(ctx, p, base, h)
	if err == nil {
		p.detour.Store(nil)
		p.provenAt.Store(base)
	}
	if err == nil || ctx.Err() != nil || reachedPeer(err) {
		return c, err
	}
	for _, other := range t.otherURLs(p, base) {
		if c, otherErr := t.dialAt(ctx, p, other, h); otherErr == nil {
			t.log.logByKey(slog.LevelWarn, fmt.Sprintf("moved %d", p.id),
				"a peer is unreachable at its configured URL, but responds at another URL; "+
					"unless this member is still catching up on the log, correct the URL",
				"peer", p.id, "url", base.String(), "answers_at", other.String(), "err", err)
			p.detour.Store(&detour{failed: base.String(), used: other.String()})
			return c, nil
		}
	}
	return nil, err
}

// detour says that the latest connection to a peer has used another URL, because its own had failed.
type detour struct{ failed, used string }

// reachedPeer reports whether err is a refusal by the peer itself, which shows that its URL is right.
func reachedPeer(err error) bool {
	refused, ok := errors.AsType[*RefusedError](err)
	return ok && slices.Contains([]Reason{ReasonBusy, ReasonRemoved, ReasonUnknownSender}, refused.Reason)
}

// otherURLs returns the URL that p advertises, and the one at which it last answered, except for
// the URL that has failed, and those of duplicates. It returns none unless p is connected to this member.
func (t *Transport) otherURLs(p *peer, failed *url.URL) (others []*url.URL) {
	t.mu.RLock()
	in := t.inbound[inboundKey{from: p.id, kind: kindControl}]
	t.mu.RUnlock()
	if in == nil {
		return nil
	}
	if advertised, err := parseURL(in.url, t.cfg.TLS != nil); err == nil {
		others = append(others, advertised)
	}
	if last := p.answeredAt.Load(); last != nil && (others == nil || others[0].String() != last.String()) {
		others = append(others, last)
	}
	return slices.DeleteFunc(others, func(u *url.URL) bool { return u.String() == failed.String() || p.duplicates.doubts(u.String()) })
}

// warnIfOneWay is called after a failure of the stream. It warns if the peer has stayed connected to
// this member for longer than the connection of a dead peer lasts.
func (w *streamWriter) warnIfOneWay(wasConnected bool, err error) {
	switch {
	case wasConnected || !w.t.hasInbound(inboundKey{from: w.p.id, kind: w.kind}):
		w.oneWaySince = time.Time{}
	case w.oneWaySince.IsZero():
		w.oneWaySince = time.Now()
	case time.Since(w.oneWaySince) > w.t.cfg.IdleTimeout:
		w.t.log.logByKey(slog.LevelWarn, fmt.Sprintf("one way %d", w.p.id),
			"a peer can connect to this member, but this member cannot connect back: "+
				"check the peer's URL, its AdvertiseURL and the firewall",
			"peer", w.p.id, "url", w.p.base().String(), "err", err)
	}
}
