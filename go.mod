module github.com/raft/raft

go 1.27.0

require (
	github.com/anishathalye/porcupine v1.3.1 // checks linearizability
	github.com/cockroachdb/datadriven v1.0.3 // runs scripts of the protocol
	github.com/google/go-cmp v0.7.0 // tests: comparisons
	github.com/stretchr/testify v1.12.1 // tests: assertions
	golang.org/x/text v0.45.0 // decodes the text files that commands, test tools and replica/certs read
	google.golang.org/protobuf v1.36.12 // encodes messages
	pgregory.net/rapid v1.3.0 // tests: properties
)

require (
	github.com/pmezard/go-difflib v1.0.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
)
