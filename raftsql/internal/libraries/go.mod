module github.com/raft/raft/raftsql/internal/libraries

go 1.27.0

require (
	github.com/golang-migrate/migrate/v4 v4.20.1 // must work with raftsql
	github.com/jmoiron/sqlx v1.4.0 // must work with raftsql
	github.com/pressly/goose/v3 v3.30.2 // must work with raftsql
	github.com/raft/raft v0.99.0
	github.com/raft/raft/raftsql v0.99.0
	github.com/stretchr/testify v1.12.1 // tests: assertions
	gorm.io/driver/sqlite v1.6.0 // must work with raftsql
	gorm.io/gorm v1.31.2 // must work with raftsql
)

require (
	github.com/anishathalye/porcupine v1.3.1 // indirect
	github.com/jinzhu/inflection v1.0.0 // indirect
	github.com/jinzhu/now v1.1.5 // indirect
	github.com/mattn/go-sqlite3 v1.14.22 // indirect
	github.com/mfridman/interpolate v0.2.0 // indirect
	github.com/ncruces/go-sqlite3 v0.39.1 // indirect
	github.com/ncruces/go-sqlite3-wasm/v6 v6.9.35500 // indirect
	github.com/ncruces/julianday v1.0.0 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

// Their versions above are higher than any pin, so this file need not follow those.
replace (
	github.com/raft/raft => ../../..
	github.com/raft/raft/raftsql => ../..
)
