package sqlconn

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// describing are the pragmas that only describe the schema or the rows.
var describing = []string{"table_info", "table_xinfo", "index_list", "index_info", "index_xinfo", "foreign_key_list", "foreign_key_check"}

func isReserved(name string) bool { return strings.HasPrefix(strings.ToLower(name), "raftsql_") }

// authorize is called for each part of a statement that is being prepared. SQLite's manual on sqlite3_set_authorizer
// says what the two names are.
func (c *Conn) authorize(action sqlite3.AuthorizerActionCode, first, second, schema, _ string) sqlite3.AuthorizerReturnCode {
	s := &c.session
	if !s.active {
		return sqlite3.AUTH_OK
	}
	writes := action == sqlite3.AUTH_INSERT || action == sqlite3.AUTH_UPDATE || action == sqlite3.AUTH_DELETE
	// ALTER TABLE checks the rows by this pragma.
	checks := s.altered && action == sqlite3.AUTH_PRAGMA && first == "quick_check"
	s.altered = s.altered || altersSchema(action)
	switch {
	case action == sqlite3.AUTH_TRANSACTION:
		s.denied = "the transaction begins and ends by itself; to roll it back, return an error"
	case action == sqlite3.AUTH_ATTACH || action == sqlite3.AUTH_DETACH:
		s.denied = "other members would lack an attached database"
	case action == sqlite3.AUTH_PRAGMA && !checks && !slices.Contains(describing, strings.ToLower(first)):
		s.denied = fmt.Sprintf("the pragma %s could differ between members", first)
	case action == sqlite3.AUTH_ANALYZE || action == sqlite3.AUTH_CREATE_TABLE && strings.HasPrefix(first, "sqlite_stat"):
		s.denied = "with statistics, members could choose different plans"
	case action == sqlite3.AUTH_INSERT && schema == "temp":
		s.denied = "a member that restarts would lack temporary tables, views and triggers"
	case action == sqlite3.AUTH_CREATE_VTABLE:
		s.denied = "virtual tables are not supported"
	case action == sqlite3.AUTH_FUNCTION && slices.Contains(ofTheBuild, second):
		s.denied = fmt.Sprintf("%s could differ between members", second)
	case action == sqlite3.AUTH_FUNCTION && strings.HasPrefix(second, "decimal"):
		s.denied = "the extension decimal reports a large number as a lack of memory, which would end all members"
	case writes && first == "sqlite_sequence" && (action == sqlite3.AUTH_INSERT || second == "seq"):
		s.denied = "only AUTOINCREMENT may set its counters; insert a row with the wanted id"
	case isReserved(first) || isReserved(second):
		s.denied = "names that begin with raftsql_ are reserved"
	default:
		return sqlite3.AUTH_OK
	}
	return sqlite3.AUTH_DENY
}

var ofTheBuild = []string{"sqlite_version", "sqlite_source_id", "sqlite_compileoption_get", "sqlite_compileoption_used"}

func altersSchema(action sqlite3.AuthorizerActionCode) bool {
	return action <= sqlite3.AUTH_DROP_VIEW && action != sqlite3.AUTH_DELETE || action == sqlite3.AUTH_ALTER_TABLE
}

// checkRowID is called for each row that is written.
func (c *Conn) checkRowID(_ sqlite3.AuthorizerActionCode, _, table string, id int64) {
	if id == math.MaxInt64 && c.session.active && c.session.refusal == nil {
		c.session.refusal = fmt.Errorf("raftsql: table %q must not have the rowid 2^63-1, because each member would choose the next ones at random", table)
	}
}
