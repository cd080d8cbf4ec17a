package raftgrpc_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/reflection"
	pb "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/raft/raft/raftgrpc"
)

// "grpcurl describe" fails if it cannot resolve one of the listed services, or a file that one of those imports.
func TestReflectionResolvesOurNames(t *testing.T) {
	e, l := newEndpoint(t, raftgrpc.Config{ID: 1, ClusterID: 7, Plaintext: true}, grpc.NewServer()), listen(t)
	reflection.Register(e.server)
	go e.server.Serve(l)
	conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	stream, err := pb.NewServerReflectionClient(conn).ServerReflectionInfo(t.Context())
	require.NoError(t, err)

	requests := []*pb.ServerReflectionRequest{
		{MessageRequest: &pb.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: "raft.raft.v1.Members.Connect"}},
	}
	for service := range e.server.GetServiceInfo() {
		requests = append(requests, &pb.ServerReflectionRequest{MessageRequest: &pb.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: service}})
	}
	const imported = "raft/raft/raftpb/raft.proto"
	requests = append(requests, &pb.ServerReflectionRequest{MessageRequest: &pb.ServerReflectionRequest_FileByFilename{FileByFilename: imported}})
	for _, request := range requests {
		require.NoError(t, stream.Send(request))
		response, err := stream.Recv()
		require.NoError(t, err)
		require.NotEmpty(t, response.GetFileDescriptorResponse().GetFileDescriptorProto(), "%v", response)
	}
}
