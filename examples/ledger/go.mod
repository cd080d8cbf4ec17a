module github.com/raft/raft/examples/ledger

go 1.27.0

require (
	github.com/raft/raft v0.99.0
	github.com/stretchr/testify v1.12.1 // tests: assertions
	go.opentelemetry.io/otel v1.48.0 // attributes and status codes of spans
	go.opentelemetry.io/otel/sdk v1.48.0 // tests: records the spans
	go.opentelemetry.io/otel/trace v1.48.0 // makes spans
)

require (
	github.com/anishathalye/porcupine v1.3.1 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/go-logr/logr v1.4.4 // indirect
	github.com/go-logr/stdr v1.2.2 // indirect
	github.com/google/uuid v1.6.0 // indirect
	go.opentelemetry.io/auto/sdk v1.2.2 // indirect
	go.opentelemetry.io/otel/log v1.48.0 // indirect
	go.opentelemetry.io/otel/metric v1.48.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/sys v0.50.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace github.com/raft/raft => ../..
