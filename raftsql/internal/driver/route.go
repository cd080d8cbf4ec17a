package driver

import (
	"runtime"
	"strings"
	"unicode"
)

// route is the way by which a program reaches a session.
type route byte

const (
	unknownRoute route = iota // such as a sql.Stmt, which may belong to either
	throughConn
	throughPool
)

// routeOfCall looks on the stack for the exported method of package sql that the program has called.
//
// A driver gets the same calls for a BEGIN on the pool as for a BEGIN on a sql.Conn that is then closed. But the first
// transaction must go on, and the second must end before it swallows the writes of other callers.
func routeOfCall() route {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		name, inSQL := strings.CutPrefix(frame.Function, "database/sql.(*")
		receiver, method, _ := strings.Cut(name, ").")
		switch exported := strings.IndexFunc(method, unicode.IsUpper) == 0; {
		case !inSQL || !exported:
		case receiver == "Conn":
			return throughConn
		case receiver == "DB":
			return throughPool
		default:
			return unknownRoute
		}
	}
	return unknownRoute
}
