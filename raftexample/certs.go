package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/raft/raft/raftexample/internal/certs"
)

const certsUsage = `raftexample certs creates certificates for testing: a CA if DIR has none,
and new certificates for the members and clients that are named. Members and
clients that are running reload the new files automatically.

Flags:
  --dir DIR             directory for certificates and keys            (./certs)
  --cluster LIST        member ids and peer URLs: 1=https://host:12379,2=...
  --cluster-name NAME   name of the members' cluster               (raftexample)
  --client LIST         names of clients: alice,bob
  --days N              how long the certificates are valid                 (30)

Example, for one server:
  H=https://127.0.0.1; C=1=$H:12379,2=$H:22379,3=$H:32379
  raftexample certs --cluster $C --client alice
  for i in 1 2 3; do
    raftexample --id $i --cluster $C --listen-client 127.0.0.1:${i}2380 \
      --peer-cert certs/member-$i.pem --peer-key certs/member-$i.key \
      --peer-ca certs/ca.pem --client-ca certs/ca.pem \
      --client-cert certs/member-$i.pem --client-key certs/member-$i.key &
  done
  raftexample status --ca certs/ca.pem \
    --cert certs/client-alice.pem --key certs/client-alice.key
`

type certsOptions struct {
	dir, clusterName string
	clients          listFlag
	cluster          clusterFlag
	days             int
}

func certsCommand(set *flag.FlagSet) task {
	o := &certsOptions{}
	set.StringVar(&o.dir, "dir", "certs", "")
	set.Func("cluster", "", o.cluster.Set)
	set.StringVar(&o.clusterName, "cluster-name", "raftexample", "")
	set.Func("client", "", o.clients.Set)
	set.IntVar(&o.days, "days", 30, "")
	return func(_ context.Context, _ []string, s streams) error {
		switch {
		case len(o.cluster.members) == 0 && len(o.clients.items) == 0:
			return usagef("no certificate to make: give --cluster or --client")
		case o.days <= 0:
			return usagef("--days must be positive")
		}
		return o.issue(s.out)
	}
}

func (o *certsOptions) issue(stdout io.Writer) error {
	life := time.Duration(o.days) * 24 * time.Hour
	authority, err := certs.OpenAuthority(o.dir)
	if err != nil {
		return err
	}
	for _, m := range o.cluster.members {
		u, err := url.Parse(m.URL)
		if err != nil {
			return err
		}
		files, err := authority.Member(o.clusterName, m.ID, []string{u.Hostname()}, life)
		if err != nil {
			return fmt.Errorf("member %d: %w", m.ID, err)
		}
		_, _ = fmt.Fprintln(stdout, files.Cert)
	}
	for _, name := range o.clients.items {
		files, err := authority.Client(name, life)
		if errors.Is(err, certs.ErrClientName) {
			return usagef("%w", err)
		}
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintln(stdout, files.Cert)
	}
	return nil
}
