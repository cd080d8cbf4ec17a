// Package raftgrpc connects the members of a cluster through your own [grpc.Server]. So clients and members share
// one port and one TLS setup. It serves both layers: [ForReplica] is for package replica and raftsql, and [New] for a
// raft.Node. All members of a cluster must use it, because it cannot talk to the other transports.
//
// # With package replica
//
//	mutualTLS, err := certs.Load("/etc/app/tls") // package replica/certs
//	...
//	var stopper raftgrpc.Stopper
//	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(mutualTLS)), stopper.Option())
//	cfg := replica.Config{ID: 1, Dir: dir, Members: members, TLS: mutualTLS}
//	err = raftgrpc.ForReplica(server, &cfg)
//	...
//	member, err := replica.Open(ctx, cfg, machine)
//	...
//	pb.RegisterLedgerServer(server, &ledger{member})
//	go server.Serve(listener)
//	...
//	err = stopper.Shutdown(ctx, server, member)
//
// # With the core
//
//	t, err := raftgrpc.New(server, raftgrpc.Config{ID: 1, ClusterID: 7, Raft: raftgrpc.ForNode(node), TLS: mutualTLS})
//	...
//	err = t.AddPeer(2, "two.example:7301")
//	go server.Serve(listener)
//	...
//	t.Send(ready.Messages)
//
// A [Transport] runs the protocol of package rafthttp, and has its methods, limits and statistics. To move
// examples/tutorial to gRPC, replace its transport.go with testdata/tutorial/transport.go of this module.
//
// # Who can act as a member
//
// Inside each gRPC stream, the members run mutual TLS of their own, with Config.TLS. A caller of your API is no member,
// even if its certificate is from the same certificate authority (CA): a member's certificate must name that member's
// host. The field TLS of replica.Config and of rafthttp.Config has the exact rules. They do not depend on your server's
// credentials, so it may admit clients without certificates, or stand behind a proxy that ends TLS. The price is that
// members encrypt their traffic twice.
//
// Config.TLS is required, also on loopback, because a proxy makes its callers look local. With Config.Plaintext
// instead, every caller of your server can act as a member, even if the server itself uses TLS.
//
// If the members' addresses are on loopback, any certificate of the CA that names localhost is a member's. So if
// clients have such certificates, use the server's host name in the addresses.
//
// This package does not guard your own services. Authorize their callers yourself.
//
// # Your server
//
// gRPC's default limits and keepalive policy need no change. A message has at most 16 KiB, whatever the size of
// entries and snapshots. The members notice silent connections by their own pings, and gRPC's backoff never applies.
// Each stream has its own TCP connection, so a heartbeat never waits behind a snapshot.
//
//   - Members dial with Config.TLS as gRPC's credentials, or with none if it is nil. If your server needs others, such
//     as for a public certificate, pass grpc.WithTransportCredentials to [New] or [ForReplica].
//   - Stream interceptors also see the members' streams, which stay open. One that demands a token or sets a deadline
//     must skip [Method]. That is safe, because members check each other.
//   - keepalive.ServerParameters.MaxConnectionAgeGrace cuts those streams, and members reconnect. Leave it unset,
//     or allow enough time for your largest snapshot.
//   - For speed, give the server grpc.StaticStreamWindowSize(4<<20) and grpc.StaticConnWindowSize(4<<20). Otherwise it
//     measures the bandwidth with a ping for nearly each message, which doubles the members' system calls.
//   - A server carries one member, or one replica.Host, and only once. A restart needs a new server.
//   - [grpc.Server.GracefulStop] would wait for the members' streams for ever. Call [Stopper.Shutdown] instead.
//   - An http.Server can pass [Method] on to [grpc.Server.ServeHTTP], as the tutorial's file does.
//
// To use the types of package raftpb in your own .proto files, see that package.
package raftgrpc
