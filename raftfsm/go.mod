module github.com/raft/raft/raftfsm

go 1.26.0

require (
	github.com/hashicorp/go-hclog v1.6.3 // silences the log of hashicorp/raft
	github.com/hashicorp/raft v1.7.3 // the interfaces that this module adapts
	github.com/raft/raft v0.0.0-20270106072601-7a56ad1c32ec
	github.com/stretchr/testify v1.12.1 // tests: assertions
)

require (
	github.com/anishathalye/porcupine v1.3.1 // indirect
	github.com/armon/go-metrics v0.4.1 // indirect
	github.com/fatih/color v1.13.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.0.0 // indirect
	github.com/hashicorp/go-metrics v0.5.4 // indirect
	github.com/hashicorp/go-msgpack/v2 v2.1.2 // indirect
	github.com/hashicorp/golang-lru v0.5.0 // indirect
	github.com/mattn/go-colorable v0.1.12 // indirect
	github.com/mattn/go-isatty v0.0.14 // indirect
	go.etcd.io/bbolt v1.3.11 // the example of an FSM on disk
	go.yaml.in/yaml/v3 v3.0.5 // indirect
	golang.org/x/sys v0.13.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

require golang.org/x/text v0.41.0 // indirect
