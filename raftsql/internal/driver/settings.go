package driver

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ncruces/go-sqlite3"
)

// setting is a pragma that changes its connection.
type setting struct{ schema, name, value string }

// settings are the last ones of each name, in the order in which they ran. The slice is replaced, and never changed.
type settings []setting

func (all settings) with(s setting) settings {
	same := func(other setting) bool { return other.schema == s.schema && other.name == s.name }
	return append(slices.DeleteFunc(slices.Clone(all), same), s)
}

// impersonal are the pragmas that take a value, but leave the connection as it is.
var impersonal = []string{
	"table_info", "table_xinfo", "table_list", "index_list", "index_info", "index_xinfo", "foreign_key_list", "foreign_key_check",
	"integrity_check", "quick_check", "optimize", "incremental_vacuum", "wal_checkpoint", "journal_mode", "locking_mode",
	"defer_foreign_keys", "user_version", "application_id",
}

// notePragma is called when a pragma has been prepared, because most act at that time.
func (c *conn) notePragma(s setting) {
	inEveryConn := s.schema == "" || s.schema == "main" || s.schema == "temp"
	switch inTransaction := !c.raw.GetAutocommit(); {
	case s.name == "defer_foreign_keys" && !inTransaction: // it lasts only for the next transaction
		c.personal = true
	case s.value == "" || slices.Contains(impersonal, s.name):
	case s.name == "foreign_keys" && inTransaction: // SQLite ignores it
	case inEveryConn:
		c.settings = c.settings.with(s)
	default:
		c.personal = true
	}
}

// adopt gives a conn the settings of its session. A pragma that also writes has had its chance to do so.
func (c *conn) adopt(all settings) error {
	c.settings = all
	for _, s := range all {
		name := sqlite3.QuoteIdentifier(s.name)
		if s.schema != "" {
			name = s.schema + "." + name
		}
		err := c.raw.Exec("PRAGMA " + name + " = " + sqlite3.Quote(s.value))
		if err != nil && !errors.Is(err, sqlite3.READONLY) {
			return fmt.Errorf("raftsql: restoring the pragma %s on a reopened connection: %w", s.name, err)
		}
	}
	return c.readChecks()
}

func (c *conn) schemaIsWritable() bool {
	writable, _ := c.raw.Config(sqlite3.DBCONFIG_WRITABLE_SCHEMA) // it fails only for an unknown option
	return writable
}
