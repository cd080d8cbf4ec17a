package main

import (
	"net/http"
	"time"

	"google.golang.org/grpc"

	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/raftpb"
)

// Step 4: connect the members through gRPC. This file replaces transport.go of examples/tutorial.
//
// The tutorial's API is HTTP, so its server passes the members' streams on to gRPC. If your API is gRPC, register it on
// m.transport.grpc, and let that server do the work: see serve. Then give it the TLS with grpc.Creds, not the listener.

type transport struct {
	*raftgrpc.Transport
	adapter *raftgrpc.NodeAdapter
	grpc    *grpc.Server
	server  *http.Server
}

func (m *member) startTransport() (err error) {
	m.transport.adapter = raftgrpc.ForNode(m.node)
	m.transport.grpc = grpc.NewServer(grpc.ConnectionTimeout(requestTimeout),
		grpc.StaticStreamWindowSize(4<<20), grpc.StaticConnWindowSize(4<<20)) // else each message causes a ping
	m.transport.Transport, err = raftgrpc.New(m.transport.grpc, raftgrpc.Config{
		ID:          m.id,
		ClusterID:   m.cluster,
		Raft:        m.transport.adapter,
		Snapshots:   m,
		TLS:         m.tls,
		Plaintext:   m.tls == nil, // then the API lets its callers change the members, too
		DialContext: m.dialPeer,
		Logger:      m.logger,
		OnRemoved:   m.onRemoved,
		BackoffMin:  2 * time.Millisecond, // the next dial shows whether the leader is dead
		// A new or lagging member must respond to a leader that it does not know yet.
		AdvertiseURL: m.address,
		AdmitPeer:    func(uint64, string) bool { return true },
	})
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle(raftgrpc.Method, m.refuseProxies(m.transport.grpc))
	mux.Handle("/", m.handler())
	m.transport.server = &http.Server{Handler: mux, ReadHeaderTimeout: requestTimeout, Protocols: new(http.Protocols)}
	m.transport.server.Protocols.SetHTTP1(true)
	m.transport.server.Protocols.SetHTTP2(true)
	m.transport.server.Protocols.SetUnencryptedHTTP2(true)
	if m.tls != nil {
		m.tls.NextProtos = []string{"h2", "http/1.1"} // the listener has this configuration too
	}
	return nil
}

// serve serves peers and clients until stopServing is called. Without an HTTP API, call Serve and Stop of
// m.transport.grpc instead.
func (m *member) serve() error { return m.transport.server.Serve(m.listener) }

func (m *member) stopServing() { _ = m.transport.server.Close() }

// stopTransport returns when the transport no longer calls the node or ReceiveSnapshot.
func (m *member) stopTransport() { m.transport.Stop() }

func (m *member) setMembers(conf *raftpb.ConfState) { m.transport.adapter.SetMembers(conf) }

// addPeer adds a peer, or changes its address.
func (m *member) addPeer(id uint64, address string) error {
	return m.transport.AddPeer(id, address)
}

func (m *member) removePeer(id uint64) {
	m.transport.adapter.MarkRemoved(id) // if it connects again, its onRemoved is called
	m.transport.RemovePeer(id)
}

// sendMessage must not wait for the network.
func (m *member) sendMessage(msg *raftpb.Message) { m.transport.Send([]*raftpb.Message{msg}) }

// sendFile streams a snapshot, closes the file, and calls ReportSnapshot.
func (m *member) sendFile(msg *raftpb.Message, file *checkedFile) {
	m.transport.SendSnapshot(msg, file, file.Size())
}

// connectionTo returns the number of the connection that carries commands to a peer, or 0 if there is none.
func (m *member) connectionTo(id uint64) uint64 {
	for _, peer := range m.transport.Stats().Peers {
		if peer.ID == id && m.transport.Connected(id) {
			return peer.Bulk.Connects
		}
	}
	return 0
}
