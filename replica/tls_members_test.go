//go:build slow

package replica_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/certs"
)

// company is a CA that signs the certificates of members and of other services, as "raftctl certs" does.
type company struct {
	*certs.Authority
	t   *testing.T
	dir string
}

func newCompany(t *testing.T) *company {
	dir := t.TempDir()
	ca, err := certs.OpenAuthority(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"), "company")
	require.NoError(t, err)
	return &company{Authority: ca, t: t, dir: dir}
}

// sign writes a certificate with a new key to a directory, and loads that.
func (ca *company) sign(dir string, template *x509.Certificate) *tls.Config {
	files := certs.In(filepath.Join(ca.dir, dir))
	require.NoError(ca.t, errors.Join(ca.Issue(files.Cert, files.Key, template, 24*time.Hour), ca.WriteTrusted(files.CA)))
	config, err := certs.Load(filepath.Join(ca.dir, dir))
	require.NoError(ca.t, err)
	return config
}

func (ca *company) issue(name string, hosts ...string) *tls.Config {
	return ca.sign(name, certs.ForHosts(name, hosts))
}

// fixed returns a configuration with the same certificate, and no callbacks.
func (ca *company) fixed(loaded *tls.Config) *tls.Config {
	own, err := loaded.GetCertificate(nil)
	require.NoError(ca.t, err)
	pool := x509.NewCertPool()
	pool.AddCert(ca.Trusted()[0])
	return &tls.Config{Certificates: []tls.Certificate{*own}, RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert}
}

// each gives a member a certificate of its own, with only its present address.
func (ca *company) each(cfg *replica.Config) {
	uses(ca.issue(ownAddress(cfg), ownAddress(cfg)))(cfg)
}

// spiffe returns a configuration that checks a URI, and no host name.
func (ca *company) spiffe(name string) *tls.Config {
	template := certs.ForHosts("", nil)
	template.DNSNames, template.IPAddresses = nil, nil
	template.URIs = []*url.URL{{Scheme: "spiffe", Host: "example.org", Path: "/counters/" + name}}
	c := ca.fixed(ca.sign(name, template))
	roots := c.RootCAs
	c.RootCAs, c.ClientCAs, c.ClientAuth, c.InsecureSkipVerify = nil, nil, tls.RequireAnyClientCert, true
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if len(s.PeerCertificates[0].URIs) != 1 {
			return errors.New("no workload of counters")
		}
		_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots})
		return err
	}
	return c
}

func ownAddress(cfg *replica.Config) string {
	if cfg.Address != "" {
		return cfg.Address
	}
	return cfg.Members[cfg.ID]
}

func uses(c *tls.Config) func(*replica.Config) {
	return func(cfg *replica.Config) { cfg.TLS, cfg.Plaintext = c, false }
}

var fourHosts = []string{"member-1", "member-2", "member-3", "member-4"}

// certificateSetups are the ways to give certificates to the members on fourHosts.
var certificateSetups = map[string]func(*company) func(*replica.Config){
	"one for each": func(ca *company) func(*replica.Config) { return ca.each },
	"one for each, without callbacks": func(ca *company) func(*replica.Config) {
		return func(cfg *replica.Config) { ca.each(cfg); cfg.TLS = ca.fixed(cfg.TLS) }
	},
	"one for all": func(ca *company) func(*replica.Config) { return uses(ca.issue("members", fourHosts...)) },
	"one for all, without names": func(ca *company) func(*replica.Config) {
		c := ca.fixed(ca.issue("members"))
		c.InsecureSkipVerify = true
		return uses(c)
	},
	"ServerName": func(ca *company) func(*replica.Config) {
		return func(cfg *replica.Config) {
			uses(ca.issue(ownAddress(cfg), "counters.example"))(cfg)
			cfg.TLS.ServerName = "counters.example"
		}
	},
	"VerifyMember": func(ca *company) func(*replica.Config) {
		return func(cfg *replica.Config) {
			uses(ca.fixed(ca.issue(ownAddress(cfg), "counters.example")))(cfg)
			cfg.TLS.InsecureSkipVerify = true
			cfg.VerifyMember = func(_ uint64, certificate *x509.Certificate) error {
				if !slices.Contains(certificate.DNSNames, "counters.example") {
					return errors.New("the certificate is not that of a member")
				}
				return nil
			}
		}
	},
	"SPIFFE": func(ca *company) func(*replica.Config) {
		return func(cfg *replica.Config) { uses(ca.spiffe(ownAddress(cfg)))(cfg) }
	},
	"SPIFFE, with a configuration for each client": func(ca *company) func(*replica.Config) {
		return func(cfg *replica.Config) {
			each := ca.spiffe(ownAddress(cfg))
			uses(each.Clone())(cfg)
			cfg.TLS.ClientAuth = tls.NoClientCert
			cfg.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return each, nil }
		}
	},
}

// Another service of the CA is started with the members' Peers. It has its own address in its certificate.
func TestCertificatesTellMembersFromAnotherService(t *testing.T) {
	t.Parallel()
	for name, setup := range certificateSetups {
		runInBubble(t, name, func(t *testing.T) {
			ca := newCompany(t)
			var log logText
			c := newPeers(t, 3, setup(ca), log.collectsWarnings)
			web := ca.fixed(ca.issue("web", "member-9"))
			web.InsecureSkipVerify = true
			c.Start(9, uses(web), func(cfg *replica.Config) {
				cfg.VerifyMember, cfg.Logger = func(uint64, *x509.Certificate) error { return nil }, nil
			})
			c.waits(9)
			assert.Empty(t, c.Member(9).Status().Members)
			c.whole(1, 2, 3)
			if !strings.HasPrefix(name, "SPIFFE") { // the program's callback has ended these handshakes
				assert.Equal(t, 3, log.count("refusing a connection"), "once on each member:\n%s", &log)
			}

			c.Start(4)
			require.NoError(t, c.Member(2).Add(within(t, time.Minute), 0, c.Address(4)))
			c.whole(1, 2, 3, 4)
			c.loseDisks(3)
			c.whole(1, 2, 3, 4)
		})
	}
}

// greet connects from a server with this configuration to member 1, and returns all that it gets for a greeting.
func (c *cluster) greet(secure *tls.Config, g wire.Greeting) (answer wire.Answer, rest []byte) {
	require.NoError(c.t, c.Run(9, func(cfg replica.Config) (io.Closer, error) {
		bare, err := cfg.Dial(c.t.Context(), c.Address(1))
		require.NoError(c.t, err)
		defer bare.Close()
		secure = secure.Clone()
		secure.ServerName = c.Address(1)
		conn := tls.Client(bare, secure)
		g.Version, g.TLS = wire.ProtocolVersion, true
		require.NoError(c.t, wire.WriteGreeting(conn, g))
		require.NoError(c.t, wire.ReadGreeting(conn, &answer))
		if answer.Refused != "" {
			rest, _ = io.ReadAll(conn)
		}
		return cfg.Listener, nil
	}))
	c.stop(9)
	return answer, rest
}

func TestCertificateOfAnotherServiceGetsOnlyARefusal(t *testing.T) {
	t.Parallel()
	const unnamed, unknown = "does not name the host", "not that of a known member"
	for name, tt := range map[string]struct {
		names   []string
		id      uint64
		address string
		want    string // "" if it is accepted
	}{
		"its own address":               {[]string{"web.example"}, 9, "web.example:7000", unknown},
		"the id of a member":            {[]string{"web.example"}, 2, "web.example:7000", unknown},
		"the address of a member":       {[]string{"web.example"}, 2, "two.example:7000", unnamed},
		"the IP address of a member":    {[]string{"192.0.2.9"}, 3, "192.0.2.3:7000", unnamed},
		"no address":                    {[]string{"web.example"}, 2, "", "certificate"},
		"a wildcard":                    {[]string{"*.example"}, 2, "two.example:7000", unnamed},
		"localhost":                     {nil, 2, "localhost:7000", unnamed},
		"a member":                      {[]string{"two.example"}, 2, "two.example:7000", ""},
		"a member with an IP address":   {[]string{"192.0.2.3"}, 3, "192.0.2.3:7000", ""},
		"a member with another address": {[]string{"two.example"}, 2, "web.example:7000", unnamed},
	} {
		runInBubble(t, name, func(t *testing.T) {
			ca := newCompany(t)
			c := newCluster(t, 1, ca.each, func(cfg *replica.Config) {
				if cfg.ID == 1 {
					cfg.Members[2], cfg.Members[3] = "two.example:7000", "192.0.2.3:7000"
				}
			})
			other := ca.issue("other", tt.names...)
			for _, g := range []wire.Greeting{
				{Purpose: wire.PurposeIdentify},
				{Purpose: wire.PurposeFrames, To: 1},
				{Purpose: wire.PurposeFrames, To: 1, ToDirID: "that of another cluster"},
				{Purpose: wire.PurposeSnapshot, To: 1, Snapshot: &wire.SnapshotRequest{Index: 1, Term: 1}},
			} {
				g.From, g.Address, g.DirID = tt.id, tt.address, "other"
				answer, rest := c.greet(other, g)
				if tt.want == "" {
					assert.EqualValues(t, 1, answer.ID, answer.Refused)
					break
				}
				assert.Contains(t, answer.Refused, tt.want)
				assert.Equal(t, wire.Answer{Version: wire.ProtocolVersion, Refused: answer.Refused, Cause: "certificate"}, answer)
				assert.Empty(t, rest)
			}
		})
	}
}

// serveTLS runs another service at an address. The result counts the bytes that it gets after its handshakes.
func (c *cluster) serveTLS(secure *tls.Config, address string) (received *logText) {
	received = &logText{}
	require.NoError(c.t, c.Run(9, func(cfg replica.Config) (io.Closer, error) {
		go func() {
			for conn, err := cfg.Listener.Accept(); err == nil; conn, err = cfg.Listener.Accept() {
				go func() { _, _ = io.Copy(received, tls.Server(conn, secure)); _ = conn.Close() }()
			}
		}()
		return cfg.Listener, nil
	}, at(address)))
	return received
}

// TLS does not check the name: certs.Load gets no IP address from it.
func TestCertificateMustNameTheDialedAddress(t *testing.T) {
	t.Parallel()
	for host, accepted := range map[string]bool{"192.0.2.2": true, "192.0.2.9": false} {
		runInBubble(t, host, func(t *testing.T) {
			ca := newCompany(t)
			c := planCluster(t, 0)
			received := c.serveTLS(ca.issue("other", host), "192.0.2.2:7000")
			c.Start(1, ca.each, func(cfg *replica.Config) { cfg.Members[2] = "192.0.2.2:7000" })
			if accepted {
				require.Eventually(t, func() bool { return received.has(`"From":1`) }, time.Minute, tick)
				return
			}
			c.waitsFor(1, `the certificate does not name the host in "192.0.2.2:7000": issue it with`)
			assert.Empty(t, received.String())
		})
	}
}

// The Config of the members still lists the former host.
func TestCertificateForAFormerHostCountsNoMore(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*cluster){
		"removed": func(c *cluster) {
			require.NoError(c.t, c.Member(1).Remove(within(c.t, time.Minute), 3))
			require.ErrorIs(c.t, c.ended(3), replica.ErrRemoved)
		},
		"moved": func(c *cluster) {
			c.stop(3)
			require.NoError(c.t, c.Member(1).Move(within(c.t, time.Minute), 3, "elsewhere"))
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			ca := newCompany(t)
			c := newCluster(t, 3, ca.each)
			c.add(3, 1)
			leave(c)
			c.add(2, 2)
			web := ca.issue("web", "member-3")
			answer, _ := c.greet(web, wire.Greeting{Purpose: wire.PurposeIdentify, From: 3, Address: "member-3", DirID: "other"})
			assert.Contains(t, answer.Refused, "not that of a known member")
			c.Kill(3)
			received := c.serveTLS(web, "member-3")
			time.Sleep(10 * time.Second)
			assert.Empty(t, received.String())
		})
	}
}

// Member 3 knows only members that are gone, and member 4 needs its vote.
func TestCertificateOfAnUnknownLeaderIsAccepted(t *testing.T) {
	t.Parallel()
	for way, missed := range map[string]int{"entries": 1, "snapshot": 60} {
		runInBubble(t, way, func(t *testing.T) {
			c, ctx := newCluster(t, 3, newCompany(t).each, func(cfg *replica.Config) { cfg.SnapshotBytes = 400 }), within(t, time.Minute)
			c.add(3, 1)
			c.stop(3)
			require.NoError(t, c.Member(1).Add(ctx, 4, c.join(4)))
			require.NoError(t, c.Member(1).Remove(ctx, 2))
			require.ErrorIs(t, c.ended(2), replica.ErrRemoved)
			time.Sleep(time.Second) // the leader keeps its log for a member that it has just heard
			for i := range missed {
				c.addAndSettle(4, i+2)
			}
			c.stop(1)
			c.Start(3)
			c.add(3, missed+2)
			assert.Equal(t, way == "snapshot", c.Member(3).Metrics().SnapshotsReceived > 0)
		})
	}
}

// The newcomer lists the initial members, and the leader is none of them.
func TestCertificatesLetANewMemberLearnTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 2, newCompany(t).each), within(t, time.Minute)
		require.NoError(t, c.Member(1).Add(ctx, 3, c.join(3)))
		require.NoError(t, c.Member(3).Lead(ctx, 3))
		require.NoError(t, c.Member(3).Add(ctx, 4, c.join(4, func(cfg *replica.Config) { cfg.Join = true })))
		c.add(4, 1)
	})
}

func TestCertificatesOfANewMemberThatListsNoOther(t *testing.T) {
	t.Parallel()
	const step = "list the cluster's members in the Peers or Members of the refusing member"
	for name, tt := range map[string]struct {
		id           uint64
		alone, lists func(*replica.Config)
	}{
		"Members": {3, onlyItself, func(*replica.Config) {}},
		"Peers":   {0, rafttest.Peers(0), rafttest.Peers(2)},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			c, join := newCluster(t, 2, newCompany(t).each), func(cfg *replica.Config) { cfg.Join = true }
			c.add(1, 1)
			address := c.join(3, tt.alone, join, log.collectsWarnings)
			assert.ErrorContains(t, c.Member(1).Add(within(t, 5*time.Second), tt.id, address), step)
			c.waitsFor(3, step)
			assert.Contains(t, log.String(), step)
			c.stop(3)
			c.Start(3, tt.lists, join)
			require.NoError(t, c.Member(1).Add(within(t, time.Minute), tt.id, address))
			c.add(3, 2)
		})
	}
}

func TestCertificatesLetAMemberLearnOfItsRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, newCompany(t).each)
		c.add(3, 1)
		c.stop(3)
		require.NoError(t, c.Member(1).Remove(within(t, time.Minute), 3))
		for _, id := range []uint64{1, 2} {
			c.stop(id)
			c.Start(id)
		}
		c.add(1, 2)
		c.Start(3)
		require.ErrorIs(t, c.ended(3), replica.ErrRemoved)
	})
}

// Member 1 has begun alone, so after the loss of its disk it cannot tell the others from strangers.
func TestCertificatesOfALostClusterGetAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const warning = "If the refusing member has lost its disk, do not use it as a new cluster"
		c := newCluster(t, 1, newCompany(t).each)
		for _, id := range []uint64{2, 3} {
			require.NoError(t, c.Member(1).Add(within(t, time.Minute), id, c.join(id)))
		}
		c.stop(1)
		c.Wipe(1)
		var log logText
		c.Start(1, log.collectsWarnings)
		c.waitsFor(1, warning)
		assert.Contains(t, log.String(), warning)
		c.add(2, 1)
	})
}

// Member 1 gets a certificate for only its new address, while member 3 is down.
func TestCertificateOfAMovedMemberIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newCompany(t)
		c := newCluster(t, 3, ca.each)
		c.add(3, 1)
		c.stop(3)
		require.NoError(t, c.Member(2).Move(within(t, time.Minute), 1, "elsewhere"))
		c.stop(1)
		c.Start(1, at("elsewhere"), ca.each)
		c.add(1, 2)
		c.stop(2)
		c.Start(3)
		c.add(3, 3)
	})
}

// The recovered log names member 2, but not member 4.
func TestCertificatesLetBothSidesNoticeARecovery(t *testing.T) {
	t.Parallel()
	for _, former := range []uint64{2, 4} {
		runInBubble(t, fmt.Sprint(former), func(t *testing.T) {
			c := newCluster(t, 3, newCompany(t).each)
			c.add(1, 1)
			c.stop(1)
			require.NoError(t, c.Member(2).Add(within(t, time.Minute), 4, c.join(4)))
			for _, id := range []uint64{2, 3, 4} {
				c.stop(id)
			}
			_, err := replica.Recover(c.Dir(1))
			require.NoError(t, err)
			c.Start(1)
			c.add(1, 2)
			c.Start(former)
			require.ErrorIs(t, c.Member(former).Read(within(t, 10*time.Second), func(Counters) {}), replica.ErrSplit)
			assert.NotEmpty(t, statusOf(c.Member(1)).Split)
			c.add(1, 3)
		})
	}
}

// Each server has its own files, and they get a new key one after the other. A shared certificate also gets a new name.
func TestCertificatesAreRenewedOneByOne(t *testing.T) {
	t.Parallel()
	for name, template := range map[string]func(host string, renewed bool) *x509.Certificate{
		"one for each": func(host string, _ bool) *x509.Certificate { return certs.ForHosts(host, []string{host}) },
		"one for all": func(_ string, renewed bool) *x509.Certificate {
			return certs.ForHosts("members", map[bool][]string{false: fourHosts[:3], true: fourHosts}[renewed])
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			ca := newCompany(t)
			c := newCluster(t, 3, func(cfg *replica.Config) { uses(ca.sign(ownAddress(cfg), template(ownAddress(cfg), false)))(cfg) })
			for id := uint64(1); id <= 3; id++ {
				ca.sign(c.Address(id), template(c.Address(id), true))
				c.CutOff(id)
				time.Sleep(2 * wire.SilenceTimeout) // its connections end
				c.Heal()
				c.add(id, int(id))
			}
		})
	}
}

// All members have certificates of their own, and none names an address. New files are the way out.
func TestCertificatesWithoutAddressesStopAllUntilTheyAreReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, logs := newCompany(t), map[uint64]*logText{1: {}, 2: {}, 3: {}}
		host := func(id uint64) string { return fmt.Sprint("192.0.2.", id) }
		c := newCluster(t, 3, func(cfg *replica.Config) {
			for id := range cfg.Members {
				cfg.Members[id] = net.JoinHostPort(host(id), "7000")
			}
			uses(ca.issue(host(cfg.ID)))(cfg)
			logs[cfg.ID].collectsWarnings(cfg)
		})
		time.Sleep(30 * time.Second)
		for id, log := range logs {
			c.waitsFor(id, "issue it with that host name or IP address, or set VerifyMember")
			assert.Equal(t, 2, log.count(`msg="a member cannot be reached"`), log.String())
		}
		for id := range logs {
			ca.issue(host(id), host(id))
		}
		c.add(1, 1)
	})
}

// Host 4 shares no group with the others before group 1 moves there.
func TestCertificatesOfHostsWithSeveralGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3, newCompany(t).each)
		h.startEach(2, 1, 2, 3)
		h.addEach(2, 1, 1)
		h.open(4)
		h.startOn(4, replica.Group{ID: 1, Join: true, Members: map[uint64]string{1: h.Address(1), 4: h.Address(4)}})
		require.NoError(t, h.members[2][1].Replace(within(t, time.Minute), 3, 4, h.Address(4)))
		h.add(4, 1, 2)
		h.add(3, 2, 2)
	})
}

// "raftctl certs" puts localhost into each certificate.
func TestCertificateForLocalhostCountsOnlyOnLoopback(t *testing.T) {
	t.Parallel()
	for ip, accepted := range map[string]bool{"127.0.0.1": true, "192.0.2.9": false} {
		runInBubble(t, ip, func(t *testing.T) {
			ca := newCompany(t)
			c := newCluster(t, 2, func(cfg *replica.Config) {
				cfg.Members = map[uint64]string{1: "localhost:1", 2: "localhost:2"}
				uses(ca.issue(fmt.Sprint(cfg.ID)))(cfg)
				wrapsDialed(func(conn net.Conn) net.Conn { return connTo{conn, net.ParseIP(ip)} })(cfg)
			})
			if accepted {
				c.add(1, 1)
			} else {
				c.waitsFor(1, "localhost only in a cluster on loopback")
			}
		})
	}
}

type connTo struct {
	net.Conn
	ip net.IP
}

func (c connTo) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.ip} }
