// Package certs builds a TLS configuration from certificate files, and reloads the files when they are replaced. It
// can also create such files, as the command "raftctl certs" does.
//
//	cfg.TLS, err = certs.Load("/etc/app/tls")
//
// Most applications need only [Load]. It accepts PEM files in the encodings and with the line endings of common
// editors. https://github.com/raft/raft/blob/main/docs/operate/deploy.md shows how to make and copy them,
// and https://github.com/raft/raft/blob/main/docs/operate/network.md how to renew them.
package certs
