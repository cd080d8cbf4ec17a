// Package certs authenticates the other end of a connection. It creates certificates, reads them
// again when their files change, and finds the member and cluster that a certificate names.
//
// A member's certificate has the alternative name urn:raft:{cluster}:member:{id}. Members check
// this URI and not the host name, so a member keeps its certificate when it moves. The certificate
// of a host or client lacks such a name, so members refuse a peer that presents one.
package certs
