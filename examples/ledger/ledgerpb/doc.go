// Package ledgerpb is the API of the ledger. To generate it, install protoc and its two plugins, and run go generate:
//
//	go install google.golang.org/protobuf/cmd/protoc-gen-go@latest
//	go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@latest
package ledgerpb

//go:generate protoc --go_out=paths=source_relative:. --go-grpc_out=paths=source_relative:. ledger.proto
