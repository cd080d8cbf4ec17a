package host

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/raftlog"
)

// This file adds remedies to the errors of Open, and warns of a Config that works, but probably not as meant.

// explainDir names the cause and the remedy if Config.Dir is why a directory cannot be used.
func explainDir(dir string, err error) error {
	problem := ""
	switch {
	case errors.Is(err, raftlog.ErrLocked):
		return fmt.Errorf("%w. %s", err, belonging.SecondProcessAdvice)
	case errors.Is(err, raftlog.ErrNotLog):
		problem = fmt.Sprintf("%s contains files of another application: choose a directory that only this member uses", dir)
	case errors.Is(err, fs.ErrPermission):
		problem = fmt.Sprintf("this process does not have permission to write to %s: change its owner or permissions, "+
			"or choose another directory", dir)
	default:
		problem = checkPath(filepath.Join(dir, "log"))
	}
	if problem == "" {
		return err
	}
	return fmt.Errorf("%w: Dir: %s: %w", base.ErrConfig, problem, err)
}

// explainSnapshots corrects the error for missing snapshots if they lie behind a link to a disk that is not mounted.
func explainSnapshots(dir string, err error) error {
	if !errors.Is(err, base.ErrSnapshotCorrupt) {
		return err
	}
	if problem := checkPath(dir); problem != "" {
		return fmt.Errorf("%w: Dir: %s", base.ErrConfig, problem)
	}
	return err
}

// checkPath returns why no directory can be made at a path, or "".
func checkPath(path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err == nil && info.IsDir() {
			return ""
		} else if err == nil {
			return fmt.Sprintf("%s is a file, not a directory: choose another path", path)
		}
		if target, linkErr := os.Readlink(path); linkErr == nil && errors.Is(err, fs.ErrNotExist) {
			return fmt.Sprintf("%s is a symbolic link to %s, which does not exist: create or mount that, or correct the link", path, target)
		}
	}
	return ""
}

// explainListen adds a remedy to the error of listening. The numbers of such errors differ between
// systems, so it checks whether the host is one of this machine.
func (c *Config) explainListen(err error) error {
	var name *net.DNSError
	host, _, _ := net.SplitHostPort(c.Listen)
	remedy := "check that no other process is using the port, and that each member has its own ID and address"
	field := "ID"
	if c.drawsID() {
		remedy = "check that no other process is using the port"
		field = "Address"
	}
	switch {
	case errors.As(err, &name):
		remedy = "the name does not resolve: correct the host name, or set Listen to an address of this server"
	case errors.Is(err, fs.ErrPermission):
		remedy = "this process does not have permission to use the port: choose one above 1023"
	case !isAnyHost(host) && !isLoopback(host):
		remedy += ". If the address does not belong to this server, correct " + field + " or set Listen"
		fallthrough
	default:
		remedy += ". " + belonging.SecondProcessAdvice
	}
	return fmt.Errorf("replica: member %d cannot listen: %w; %s", c.ID, err, remedy)
}

// warnOfConfig logs what is doubtful about the Config of a host that listens on l.
func (h *Host) warnOfConfig(l net.Listener) {
	c := h.cfg
	if c.TLS != nil && c.TLS.GetCertificate != nil && c.TLS.GetClientCertificate == nil {
		h.logger.Warn("Config.TLS sets GetCertificate, but outgoing connections to other members do not use it: " +
			"set GetClientCertificate, too")
	}
	// Debian gives the name of a machine the address 127.0.1.1. Listening on all interfaces instead would
	// open a port that the user may take for private, and collide with other members on this machine.
	host, port, _ := net.SplitHostPort(c.Listen)
	if bound, ok := l.Addr().(*net.TCPAddr); ok && c.Listener == nil && bound.IP.IsLoopback() && !isLoopback(host) {
		h.logger.Warn("this member's host name resolves to a loopback address on this server, "+
			"so other servers cannot reach it: set Listen, "+
			"or correct /etc/hosts", "name", host, "listens", bound.String(), "suggested_listen", ":"+port)
	}
}
