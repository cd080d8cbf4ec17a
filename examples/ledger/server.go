package main

import (
	"context"
	"crypto/tls"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/raft/raft/raftgrpc"
)

// The common names of certificates. The CA may also sign for other services, so choose names that none of them uses.
const customerName, operatorName = "ledger-client", "ledger-operator"

// secured returns the options of a server that admits only members and customers.
func secured(mutualTLS *tls.Config) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(credentials.NewTLS(mutualTLS)),
		grpc.ChainUnaryInterceptor(func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			if !isCustomer(ctx) {
				return nil, errNoCustomer
			}
			return handle(ctx, request)
		}),
		grpc.ChainStreamInterceptor(func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			if info.FullMethod != raftgrpc.Method && !isCustomer(stream.Context()) { // members check each other
				return errNoCustomer
			}
			return handle(server, stream)
		}),
	}
}

var errNoCustomer = status.Error(codes.PermissionDenied, "a client needs a certificate with the common name "+customerName)

func isCustomer(ctx context.Context) bool {
	caller, _ := peer.FromContext(ctx)
	info, _ := caller.AuthInfo.(credentials.TLSInfo)
	return len(info.State.PeerCertificates) > 0 && info.State.PeerCertificates[0].Subject.CommonName == customerName
}

// operatorServer serves the metrics, and passes all other requests on.
func operatorServer(metrics prometheus.Collector, others http.Handler) *http.Server {
	prometheus.MustRegister(metrics)
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.Handler())
	mux.Handle("/", others)
	return &http.Server{Handler: mux, ReadHeaderTimeout: callTimeout}
}
