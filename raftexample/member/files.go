package member

// Limits of open files. Each connection counts as an open file.
const (
	// ownFiles is the number of files reserved for the process itself and for connections between
	// members.
	ownFiles = 64
	// mostTables limits the number of files that the database keeps open.
	mostTables = 1000
	// leastConns is the smallest limit for connections, even if the process may open only few
	// files. It applies to clients and to peers separately.
	leastConns = 16
	// defaultConns is the default of Config.MaxConns.
	defaultConns = 1024
)

// limitFiles lowers the connection limits if the process may open only few files, so that clients
// cannot use up the files that the database and the peers need. The argument is the process's limit
// of open files, or 0 if that is unknown.
func (m *Member) limitFiles(allowed uint64) {
	if m.cfg.MaxConns == 0 {
		m.cfg.MaxConns = defaultConns
	}
	m.peerConns = maxPeerConns
	if allowed == 0 {
		return
	}
	all := int(min(allowed, 1<<30))
	m.peerConns = min(maxPeerConns, max(all/8, leastConns))
	left := all - ownFiles - m.peerConns - min(mostTables, all/4)
	if conns := max(left, leastConns); conns < m.cfg.MaxConns {
		m.log.Warn("the open file limit is low, so fewer clients can connect: raise it with ulimit -n, or with LimitNOFILE in the systemd unit",
			"files", allowed, "connections", conns, "instead of", m.cfg.MaxConns)
		m.cfg.MaxConns = conns
	}
}
