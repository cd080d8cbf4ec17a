module github.com/raft/raft/raftsql

go 1.26.0

require (
	github.com/ncruces/go-sqlite3 v0.38.0
	github.com/stretchr/testify v1.12.1
)
