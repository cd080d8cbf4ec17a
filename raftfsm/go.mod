module github.com/raft/raft/raftfsm

go 1.27.0

require (
	github.com/hashicorp/go-hclog v1.6.3 // silences the log of hashicorp/raft
	github.com/hashicorp/raft v1.7.3 // the interfaces that this module adapts; 1.8 needs a go-metrics with which raft-boltdb does not build
	github.com/raft/raft v0.0.0-20270110132925-33256714b0e1
	github.com/stretchr/testify v1.12.1 // tests: assertions
	go.etcd.io/bbolt v1.5.1 // the example of an FSM on disk
)

require (
	github.com/anishathalye/porcupine v1.3.1 // indirect
	github.com/armon/go-metrics v0.4.1 // indirect
	github.com/fatih/color v1.19.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.3.1 // indirect
	github.com/hashicorp/go-metrics v0.5.4 // indirect
	github.com/hashicorp/go-msgpack/v2 v2.1.5 // indirect
	github.com/hashicorp/golang-lru v1.0.2 // indirect
	github.com/mattn/go-colorable v0.1.17 // indirect
	github.com/mattn/go-isatty v0.0.24 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)
