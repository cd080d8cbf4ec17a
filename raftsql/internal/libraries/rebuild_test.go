package libraries

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"testing/fstest"

	"github.com/golang-migrate/migrate/v4"
	"github.com/golang-migrate/migrate/v4/database/sqlite3"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/pressly/goose/v3"
	"github.com/stretchr/testify/assert"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
)

const (
	// GORM finds a column only if it has quotes.
	createShops = "CREATE TABLE `shops` (`id` INTEGER PRIMARY KEY AUTOINCREMENT, `name` TEXT, `city` TEXT);" + `
CREATE TABLE prices (id INTEGER PRIMARY KEY, shop_id INTEGER REFERENCES shops (id) ON DELETE CASCADE, amount INTEGER);
INSERT INTO shops VALUES (1, 'corner', 'Oslo'), (7, 'closed', 'Bergen');
DELETE FROM shops WHERE id = 7;
INSERT INTO prices VALUES (1, 1, 4), (2, 1, 5);
`
	rebuildShops = `CREATE TABLE rebuilt (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE);
INSERT INTO rebuilt SELECT id, name FROM shops;
DROP TABLE shops;
ALTER TABLE rebuilt RENAME TO shops;
`
	keysOff, keysOn = "PRAGMA foreign_keys = OFF;\n", "PRAGMA foreign_keys = ON;\n"
	// wholeRecipe is the one in SQLite's manual.
	wholeRecipe = keysOff + "BEGIN;\n" + rebuildShops + "COMMIT;\n" + keysOn
)

type migration = func(context.Context, *sql.DB) error

func gooseFiles(rebuild string) fstest.MapFS {
	return fstest.MapFS{"1_create.sql": {Data: []byte("-- +goose Up\n" + createShops)}, "2_rebuild.sql": {Data: []byte(rebuild)}}
}

func gooseProvider(rebuild string) migration {
	return func(ctx context.Context, pool *sql.DB) error {
		provider, err := goose.NewProvider(goose.DialectSQLite3, pool, gooseFiles(rebuild))
		if err == nil {
			_, err = provider.Up(ctx)
		}
		return err
	}
}

func gooseUp(rebuild string) migration {
	return func(ctx context.Context, pool *sql.DB) error {
		goose.SetBaseFS(gooseFiles(rebuild))
		goose.SetLogger(goose.NopLogger())
		return errors.Join(goose.SetDialect("sqlite3"), goose.UpContext(ctx, pool, "."))
	}
}

func golangMigrate(config sqlite3.Config, rebuild string) migration {
	return func(_ context.Context, pool *sql.DB) error {
		source, errSource := iofs.New(fstest.MapFS{"1_create.up.sql": {Data: []byte(createShops)}, "2_rebuild.up.sql": {Data: []byte(rebuild)}}, ".")
		target, errTarget := sqlite3.WithInstance(pool, &config)
		m, err := migrate.NewWithInstance("files", source, "sqlite3", target)
		if err = errors.Join(errSource, errTarget, err); err == nil {
			err = m.Up()
		}
		if errors.Is(err, migrate.ErrNoChange) {
			return nil
		}
		return err
	}
}

type shop struct {
	ID   int
	Name string `gorm:"unique"`
}

func gormMigrator(change func(gorm.Migrator) error) migration {
	return func(ctx context.Context, pool *sql.DB) error {
		db, err := gorm.Open(sqlite.New(sqlite.Config{Conn: pool}))
		if err != nil || db.Migrator().HasTable("shops") {
			return err
		}
		return errors.Join(db.Exec(createShops).Error, change(db.WithContext(ctx).Migrator()))
	}
}

func TestToolsRebuildAParentAndKeepItsChildren(t *testing.T) {
	const up, bare = "-- +goose Up\n", "-- +goose NO TRANSACTION\n-- +goose Up\n"
	for name, rebuild := range map[string]migration{
		"goose":                             gooseProvider(up + keysOff + rebuildShops + keysOn),
		"goose without a transaction":       gooseProvider(bare + wholeRecipe),
		"goose.Up":                          gooseUp(up + rebuildShops),
		"goose.Up without a transaction":    gooseUp(bare + "-- +goose StatementBegin\n" + wholeRecipe + "-- +goose StatementEnd\n"),
		"golang-migrate":                    golangMigrate(sqlite3.Config{}, keysOff+rebuildShops+keysOn),
		"golang-migrate with NoTxWrap":      golangMigrate(sqlite3.Config{NoTxWrap: true}, wholeRecipe),
		"GORM's AutoMigrate for a new rule": gormMigrator(func(m gorm.Migrator) error { return m.AutoMigrate(&shop{}) }),
		"GORM's DropColumn":                 gormMigrator(func(m gorm.Migrator) error { return m.DropColumn(&shop{}, "city") }),
	} {
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, 9, onThree(t, rebuild, func(ctx context.Context, pool *sql.DB) error {
				var rebuilt, enforced bool
				err := pool.QueryRowContext(ctx, `SELECT sql NOT LIKE '%city%' OR sql LIKE '%UNIQUE%', foreign_keys
					FROM sqlite_schema, pragma_foreign_keys WHERE name = 'shops'`).Scan(&rebuilt, &enforced)
				assert.True(t, rebuilt)
				assert.True(t, enforced)
				var lastID int
				err = errors.Join(err, pool.QueryRowContext(ctx, "SELECT seq FROM sqlite_sequence WHERE name = 'shops'").Scan(&lastID))
				assert.Equal(t, 7, lastID)
				return err
			}))
		})
	}
}
