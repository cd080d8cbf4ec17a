package driver

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/ncruces/go-sqlite3"
)

// A program suspends a check of SQLite for some work, and resumes it afterwards. If that work fails, or the two pragmas reach
// different sessions, later callers would write without the check. So a suspension ends with its sql.Conn. One on the pool ends
// when any call of that pool fails, or resumes the check. To turn off a check that new sessions lack anyway is no suspension.

// checks are the pragmas that turn the checks on.
var checks = [...]setting{{name: "foreign_keys", value: "1"}, {name: "ignore_check_constraints", value: "0"}}

// enforced says which checks are on in a conn.
type enforced [len(checks)]bool

// resumptions counts, for each check, the calls of one sql.DB that end its suspensions.
type resumptions [len(checks)]atomic.Uint64

type suspension struct {
	route route  // unknownRoute if the check is not suspended
	since uint64 // the resumptions at its beginning
}

func checkSetBy(s setting) int {
	return slices.IndexFunc(checks[:], func(check setting) bool { return check.name == s.name && s.value != "" })
}

func (c *conn) readChecks() (err error) {
	defer func(last setting) { c.pragma = last }(c.pragma)
	for i, check := range checks {
		err = cmp.Or(err, eachRow(c.raw, "PRAGMA "+check.name, func(row *sqlite3.Stmt) { c.enforced[i] = row.ColumnText(0) == check.value }))
	}
	return err
}

// noteChecks is called after a pragma, also one that has failed.
func (s *session) noteChecks(before enforced, preparedBy route) {
	i := checkSetBy(s.conn.pragma)
	if i < 0 || s.resumptions == nil {
		return
	}
	on, usuallyOn := s.conn.enforced[i], *cmp.Or(s.setByWrapper[i], &s.conn.initially[i])
	switch by := cmp.Or(routeOfCall(), preparedBy, throughConn); {
	case on && before[i] && s.state != idle: // SQLite may have ignored it
	case by == whileConnecting:
		s.setByWrapper[i], s.suspended[i] = &on, suspension{}
	case on:
		s.suspended[i] = suspension{}
		s.resumptions[i].Add(1)
	case before[i] && usuallyOn:
		s.suspended[i] = suspension{route: by, since: s.resumptions[i].Load()}
	}
}

// noteFailure is deferred by each call that may run SQL.
func (s *session) noteFailure(err *error) {
	if *err != nil && s.resumptions != nil {
		s.sawFailure = true
	}
}

// resumeChecks is called between two callers.
func (s *session) resumeChecks() {
	for i, check := range checks {
		if s.sawFailure {
			s.resumptions[i].Add(1)
		}
		suspended := s.suspended[i]
		if suspended.route == unknownRoute || suspended.route == throughPool && suspended.since == s.resumptions[i].Load() {
			continue
		}
		if s.sawFailure && suspended.route == throughPool {
			s.pool.warn("a call on a connection pool has failed after PRAGMA " + check.name + " turned checks off, so they are on " +
				"again; to keep them off, set that pragma in App.OnConnect")
		}
		s.settings, s.suspended[i] = s.settings.with(check), suspension{}
	}
	s.sawFailure = false
}
