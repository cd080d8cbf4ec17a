module github.com/raft/raft/examples/ledger

go 1.27.0

require (
	github.com/prometheus/client_golang v1.25.0 // serves the metrics
	github.com/raft/raft v0.99.0
	github.com/raft/raft/raftgrpc v0.99.0
	github.com/raft/raft/raftprom v0.99.0
	github.com/stretchr/testify v1.12.1 // tests: assertions
	go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc v0.73.0 // makes a span for each call
	go.opentelemetry.io/otel v1.48.0 // attributes and status codes of spans
	go.opentelemetry.io/otel/exporters/stdout/stdouttrace v1.48.0 // prints the spans
	go.opentelemetry.io/otel/sdk v1.48.0 // records the spans
	go.opentelemetry.io/otel/trace v1.48.0 // makes spans
	google.golang.org/grpc v1.86.0 // serves clients and members
	google.golang.org/protobuf v1.36.12 // encodes requests, commands and snapshots
)

require (
	github.com/anishathalye/porcupine v1.3.1 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/go-logr/logr v1.4.4 // indirect
	github.com/go-logr/stdr v1.2.2 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/pandatix/go-abnf v0.5.5 // indirect
	github.com/prometheus/client_model v0.6.3 // indirect
	github.com/prometheus/common v0.75.0 // indirect
	github.com/prometheus/procfs v0.23.0 // indirect
	go.opentelemetry.io/auto/sdk v1.2.2 // indirect
	go.opentelemetry.io/otel/log v1.48.0 // indirect
	go.opentelemetry.io/otel/metric v1.48.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261214173527-5f09e1c32006 // indirect
)

replace github.com/raft/raft => ../..

replace github.com/raft/raft/raftgrpc => ../../raftgrpc

replace github.com/raft/raft/raftprom => ../../raftprom
