package libraries

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/golang-migrate/migrate/v4"
	"github.com/golang-migrate/migrate/v4/database/sqlite3"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/pressly/goose/v3"
	"github.com/stretchr/testify/require"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// upgradeSchema runs a migration tool, unless the database already has this version of the schema or a later one.
func upgradeSchema(ctx context.Context, db *raftsql.DB, version int, tool func(context.Context) error) error {
	return db.Alone(ctx, func(ctx context.Context) error {
		var found int
		err := db.SQL().QueryRowContext(ctx, "PRAGMA user_version").Scan(&found)
		if err != nil || found >= version {
			return err
		}
		if err := tool(ctx); err != nil {
			return err
		}
		_, err = db.SQL().ExecContext(ctx, fmt.Sprint("PRAGMA user_version = ", version))
		return err
	})
}

func TestManualShowsUpgradeSchema(t *testing.T) {
	source, err := os.ReadFile("releases_test.go")
	require.NoError(t, err)
	manual, err := os.ReadFile("../../../docs/program/sql.md")
	require.NoError(t, err)
	function := regexp.MustCompile(`(?s)// upgradeSchema runs.*?\n}\n`).Find(source)
	require.NotEmpty(t, function)
	require.Contains(t, string(manual), string(function))
}

// tool brings the schema to version 1 or 2. In version 2, a price has the default amount 7.
type tool func(ctx context.Context, pool *sql.DB, version int) error

const (
	first  = "CREATE TABLE prices (id INTEGER PRIMARY KEY, amount INTEGER);"
	second = "ALTER TABLE prices RENAME amount TO former; ALTER TABLE prices ADD amount INTEGER NOT NULL DEFAULT 7;"
)

func migrationFiles(version int, suffix, head string) fstest.MapFS {
	files := fstest.MapFS{}
	for i, text := range []string{first, second}[:version] {
		files[fmt.Sprint(i+1, "_step", suffix)] = &fstest.MapFile{Data: []byte(head + text)}
	}
	return files
}

func withGoose(ctx context.Context, pool *sql.DB, version int) error {
	provider, err := goose.NewProvider(goose.DialectSQLite3, pool, migrationFiles(version, ".sql", "-- +goose Up\n"))
	if err != nil {
		return err
	}
	_, err = provider.Up(ctx)
	return err
}

func withGolangMigrate(_ context.Context, pool *sql.DB, version int) error {
	source, errSource := iofs.New(migrationFiles(version, ".up.sql", ""), ".")
	target, errTarget := sqlite3.WithInstance(pool, &sqlite3.Config{})
	if err := errors.Join(errSource, errTarget); err != nil {
		return err
	}
	m, err := migrate.NewWithInstance("files", source, "sqlite3", target)
	if err != nil {
		return err
	}
	if err := m.Up(); !errors.Is(err, migrate.ErrNoChange) {
		return err
	}
	return nil
}

func withGORM(ctx context.Context, pool *sql.DB, version int) error {
	type firstPrice struct{ ID, Amount int }
	type secondPrice struct {
		ID     int
		Amount int `gorm:"not null;default:7"`
	}
	db, err := gorm.Open(sqlite.New(sqlite.Config{Conn: pool}), &gorm.Config{Logger: logger.Discard})
	if err != nil {
		return err
	}
	return db.WithContext(ctx).Table("prices").AutoMigrate([]any{&firstPrice{}, &secondPrice{}}[version-1])
}

var tools = map[string]tool{"goose": withGoose, "golang-migrate": withGolangMigrate, "GORM": withGORM}

// program runs a tool on a cluster in virtual time.
type program struct {
	*sqltest.Cluster
	t    *testing.T
	tool tool
}

// runProgram starts with version 1 of the schema.
func runProgram(t *testing.T, migrate tool, test func(*testing.T, program)) {
	synctest.Test(t, func(t *testing.T) {
		quiet := func(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }
		p := program{sqltest.NewCluster(t, 3, raftsql.New(), rafttest.Peers(3), quiet), t, migrate}
		require.NoError(t, p.upgrade(1, 1))
		test(t, p)
	})
}

func (p program) upgrade(id uint64, version int) error {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	pool := sql.OpenDB(p.DB(id).Connector())
	defer pool.Close()
	return upgradeSchema(ctx, p.DB(id), version, func(ctx context.Context) error { return p.tool(ctx, pool, version) })
}

func (p program) value(id uint64, query string) (value string) {
	require.NoError(p.t, p.DB(id).SQL().QueryRow(query).Scan(&value))
	return value
}

func (p program) requireSecondSchema(id uint64) {
	require.Equal(p.t, "7", p.value(id, "INSERT INTO prices DEFAULT VALUES RETURNING amount"))
}

func TestRecipeToolThroughReleases(t *testing.T) {
	for name, tool := range tools {
		t.Run(name, func(t *testing.T) {
			runProgram(t, tool, func(t *testing.T, p program) {
				deploy := func(version int, ids ...uint64) {
					for _, id := range ids {
						p.Kill(id)
						p.Start(id)
						require.NoError(t, p.upgrade(id, version))
						p.requireSecondSchema(id)
					}
				}
				p.Kill(3)
				deploy(2, 1, 2)
				deploy(1, 3)
				deploy(2, 3)
				deploy(1, 1, 2, 3)
				p.Wipe(3)
				deploy(1, 3)
				deploy(2, 3)
				require.Equal(t, "9", p.value(1, "SELECT count(*) FROM prices"))
			})
		})
	}
}

// interrupt upgrades on member 1, which is cut off after a while. Member 2 wants to write meanwhile.
func (p program) interrupt(after time.Duration) error {
	for id := range uint64(3) {
		p.SlowDisk(id+1, 5*time.Millisecond)
	}
	healed := make(chan error)
	time.AfterFunc(after, func() {
		p.CutOff(1)
		_, err := p.DB(2).SQL().Exec("CREATE TABLE other (a)")
		p.Heal()
		healed <- err
	})
	err := p.upgrade(1, 2)
	require.NoError(p.t, <-healed)
	return err
}

// repairDirty follows the manual.
func (p program) repairDirty() {
	repair := "UPDATE schema_migrations SET dirty = 0"
	if p.value(2, "SELECT count(*) FROM pragma_table_info('prices') WHERE name = 'former'") == "0" {
		repair += ", version = 1"
	}
	_, err := p.DB(2).Shell(p.t.Context(), repair, true)
	require.NoError(p.t, err)
}

func TestRecipeInterruptedTool(t *testing.T) {
	for name, tool := range tools {
		t.Run(name, func(t *testing.T) {
			failures, repairs := 0, 0
			for after := time.Duration(0); after < 100*time.Millisecond; after += 7 * time.Millisecond {
				runProgram(t, tool, func(t *testing.T, p program) {
					if p.interrupt(after) != nil {
						failures++
					}
					err := p.upgrade(1, 2)
					if _, dirty := errors.AsType[migrate.ErrDirty](err); dirty {
						require.NoError(t, p.upgrade(3, 1), "the old release still starts")
						repairs++
						p.repairDirty()
						err = p.upgrade(1, 2)
					}
					require.NoError(t, err)
					p.requireSecondSchema(3)
				})
			}
			require.NotZero(t, failures)
			require.Equal(t, name == "golang-migrate", repairs > 0)
		})
	}
}

func TestRecipeToolAfterARestore(t *testing.T) {
	for name, tool := range tools {
		t.Run(name, func(t *testing.T) {
			runProgram(t, tool, func(t *testing.T, p program) {
				var saved bytes.Buffer
				require.NoError(t, p.DB(1).Member().Backup(t.Context(), &saved))
				require.NoError(t, p.upgrade(1, 2))
				require.NoError(t, p.DB(1).Restore(t.Context(), &saved))
				require.NoError(t, p.upgrade(2, 2))
				p.requireSecondSchema(3)
			})
		})
	}
}

func TestGORMDropsTriggers(t *testing.T) {
	runProgram(t, withGORM, func(t *testing.T, p program) {
		_, err := p.DB(1).SQL().Exec("CREATE TRIGGER feed AFTER UPDATE ON prices BEGIN SELECT 1; END")
		require.NoError(t, err)
		require.NoError(t, p.upgrade(1, 2))
		require.Equal(t, "0", p.value(1, "SELECT count(*) FROM sqlite_schema WHERE type = 'trigger'"))
	})
}
