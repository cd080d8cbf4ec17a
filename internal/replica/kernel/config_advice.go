package kernel

import (
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/raft/raft/internal/replica/belonging"
)

// This file adds remedies to the errors of Open, and warns of a Config that works, but probably not as meant.

// ExplainListen adds a remedy to the error of listening. The numbers of such errors differ between
// systems, so it checks whether the host is one of this machine.
func (c *Config) ExplainListen(err error) error {
	var name *net.DNSError
	host, _, _ := net.SplitHostPort(c.Listen)
	remedy := "check that no other process is using the port, and that each member has its own ID and address"
	field := "ID"
	if c.DrawsID() {
		remedy = "check that no other process is using the port"
		field = "Address"
	}
	switch {
	case errors.As(err, &name):
		remedy = "the name does not resolve: correct the host name, or set Listen to an address of this server"
	case errors.Is(err, fs.ErrPermission):
		remedy = "this process does not have permission to use the port: choose one above 1023"
	case !IsAnyHost(host) && !IsLoopback(host):
		remedy += ". If the address does not belong to this server, correct " + field + " or set Listen"
		fallthrough
	default:
		remedy += ". " + belonging.SecondProcessAdvice
	}
	return fmt.Errorf("replica: member %d cannot listen: %w; %s", c.ID, err, remedy)
}
