// The tools of this repository have a module of their own, so that users of the library
// do not get their dependencies. The module is not in go.work, because it would change
// the versions with which the other modules are built. Run a tool with
// GOWORK=off go -C tools tool <name>.
module github.com/raft/raft/tools

go 1.27.0

require (
	github.com/bufbuild/protocompile v0.14.1 // generates raftpb
	golang.org/x/exp v0.0.0-20261211212107-2c960c75c82f // compares the API with that of the last release
	golang.org/x/tools v0.54.0 // vets the code for other systems
	google.golang.org/protobuf v1.36.12 // generates raftpb
)

require (
	github.com/BurntSushi/toml v1.6.0 // indirect
	golang.org/x/exp/typeparams v0.0.0-20261113113407-e3970619a1a4 // indirect
	golang.org/x/mod v0.44.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	honnef.co/go/tools v0.8.2 // indirect
)

tool (
	google.golang.org/protobuf/cmd/protoc-gen-go
	honnef.co/go/tools/cmd/staticcheck
)
