package schema

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// Check returns why a file cannot be the database. A sealed backup has been the database, so only its structure is
// checked. Its rows may break a constraint by now, for example one on the date.
func Check(tx *sql.Tx, sealed bool) error {
	if sealed {
		return checkStructure(tx)
	}
	switch found, err := column(tx, "PRAGMA integrity_check(3)"); {
	case IsDamage(err):
		return fmt.Errorf("the database is corrupt: %w", err)
	case err != nil:
		return fmt.Errorf("the database cannot be checked; if it needs a function or a collation, add that with App.OnConnect: %w", err)
	case strings.HasPrefix(found[0], "CHECK constraint"):
		return fmt.Errorf("the database is corrupt, or has rows that break a constraint. If rows are at fault, fix those rows"+
			" in a copy of the file, and restore the copy. SQLite's integrity check reports: %q", found)
	case found[0] != "ok":
		return fmt.Errorf("the database is corrupt: %q", found)
	}
	tables, err := column(tx, "SELECT name FROM sqlite_schema WHERE type = 'table'")
	if err == nil && len(tables) == 0 {
		return errors.New("the database has no tables. The tables may still be in the write-ahead log (-wal) of the original " +
			"file: copy the original with VACUUM INTO, and restore the copy")
	}
	for _, name := range tables {
		if _, err := tx.Exec("SELECT 1 FROM pragma_table_info(?)", name); err != nil {
			return fmt.Errorf("the virtual table %q cannot be read; add its module with App.OnConnect. Alternatively, drop the "+
				"table in a copy of the file, and restore the copy. Cause: %w", name, err)
		}
	}
	return err
}

// IsDamage reports whether SQLite has found the database corrupt.
func IsDamage(err error) bool {
	return errors.Is(err, sqlite3.CORRUPT) || errors.Is(err, sqlite3.NOTADB)
}

// isMalformedSchema reads the text, because SQLite has one code for all damage.
func isMalformedSchema(err error) bool {
	return IsDamage(err) && strings.Contains(err.Error(), "malformed database schema")
}

// checkStructure needs only SQLite's first finding: those on the trees of pages come first, and begin with stars.
// The last of them are unused pages, which do no harm.
func checkStructure(tx *sql.Tx) error {
	found, err := column(tx, "PRAGMA ignore_check_constraints = ON; PRAGMA quick_check(1)")
	switch _, ofSQL := errors.AsType[sqlite3.ErrorCode](err); {
	case IsDamage(err) && !errors.Is(err, sqlite3.CORRUPT_VTAB):
		return fmt.Errorf("the database is corrupt: %w", err)
	case ofSQL: // a row or a virtual table cannot be evaluated, so the seal must do
	case err != nil:
		return err
	case strings.HasPrefix(found[0], "***") && !strings.HasSuffix(found[0], "never used"):
		return fmt.Errorf("the database is corrupt: %q", found)
	}
	return nil
}
