module github.com/raft/raft/raftsql

go 1.27.0

require (
	github.com/ncruces/go-sqlite3 v0.39.1 // SQLite without cgo
	github.com/raft/raft v0.0.0-20270110132925-33256714b0e1
	github.com/stretchr/testify v1.12.1 // tests: assertions
)

require (
	github.com/anishathalye/porcupine v1.3.1 // indirect
	github.com/ncruces/go-sqlite3-wasm/v6 v6.9.35500 // indirect
	github.com/ncruces/julianday v1.0.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)
