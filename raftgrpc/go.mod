module github.com/raft/raft/raftgrpc

go 1.27.0

require (
	github.com/raft/raft v0.0.0-20270110132925-33256714b0e1
	github.com/stretchr/testify v1.12.1 // tests: assertions
	google.golang.org/grpc v1.86.0 // carries the members' connections
	google.golang.org/protobuf v1.36.12 // encodes the messages of a stream
)

require (
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261214173527-5f09e1c32006 // indirect
)
