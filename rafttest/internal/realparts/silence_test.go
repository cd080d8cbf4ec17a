package realparts

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/internal/program"
	"github.com/raft/raft/rafttest/internal/rule"
)

func TestTransportsSurviveSilentConnections(t *testing.T) {
	secure := newTLS(t)
	for name, start := range map[string]func(rafttest.Server) (rafttest.Process, error){
		"HTTP/1": parts{NewHTTP, pebbleOnFS}.start,
		"HTTP/2 over TLS": func(s rafttest.Server) (rafttest.Process, error) {
			return parts{newHTTP2, pebbleOnFS}.start(overTLS(secure, s))
		},
	} {
		t.Run(name, func(t *testing.T) {
			seeds := tier.Seeds(tier.Size(1, 20))
			rafttest.Program{
				Start: start, Seed: seeds[0], ExtraFaults: rafttest.SilentConnections, Only: "silenceLeader silenceMember silenceSnapshot",
			}.Check(t, len(seeds))
		})
	}
}

func TestHTTP2NeedsPings(t *testing.T) {
	tier.Long(t)
	defer program.EmptyPools()
	withoutPings := func(dial Dialer) Transport {
		transport := newHTTP2(dial).(*httpTransport)
		transport.client.Transport.(*http.Transport).HTTP2 = nil
		return transport
	}
	start := func(s program.Server) (program.Process, error) {
		process, err := parts{withoutPings, pebbleOnFS}.start(rafttest.Server(s))
		return program.Process(process), err
	}
	failure := program.Run(t, program.Config{Start: start, ExtraFaults: program.SilentConnections, Only: "silenceMember"}).Failure
	require.NotNil(t, failure)
	require.Equal(t, rule.CloseSilentConnections, failure.Rule, failure)
}
