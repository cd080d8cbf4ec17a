package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/member"
)

type options struct {
	data    string
	cluster clusterFlag
	level   slog.Level
	format  formatFlag
	single  bool
	member  member.Config
}

// parse parses the command line. It returns flag.ErrHelp for a request for help.
func parse(args []string) (options, error) {
	var o options
	m := &o.member
	set := flag.NewFlagSet("raftexample", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	set.StringVar(&o.data, "data", "raftexample-data", "")
	set.Uint64Var(&m.ID, "id", 0, "")
	set.Func("cluster", "", o.cluster.Set)
	set.BoolVar(&m.Join, "join", false, "")
	set.StringVar(&m.ClientAddr, "listen-client", "127.0.0.1:12380", "")
	set.StringVar(&m.PeerAddr, "listen-peer", "", "")
	set.StringVar(&m.TLS.Cert, "peer-cert", "", "")
	set.StringVar(&m.TLS.Key, "peer-key", "", "")
	set.StringVar(&m.TLS.CA, "peer-ca", "", "")
	set.StringVar(&m.ClientTLS.Cert, "client-cert", "", "")
	set.StringVar(&m.ClientTLS.Key, "client-key", "", "")
	set.StringVar(&m.ClientTLS.CA, "client-ca", "", "")
	set.StringVar(&m.TokenFile, "token-file", "", "")
	set.IntVar(&m.MaxConns, "max-clients", 1024, "")
	var hosts listFlag
	set.Func("client-hosts", "", hosts.Set)
	set.BoolVar(&m.Insecure, "insecure", false, "")
	set.StringVar(&m.ClusterName, "cluster-name", "raftexample", "")
	set.Uint64Var(&m.SnapshotEntries, "snapshot-entries", 0, "")
	set.Uint64Var(&m.SnapshotBytes, "snapshot-bytes", 0, "")
	set.Uint64Var(&m.DiskReserve, "disk-reserve", 64<<20, "")
	cmdline.DurationVar(set, &m.RequestTimeout, "request-timeout", 5*time.Second)
	cmdline.DurationVar(set, &m.TickInterval, "tick", 100*time.Millisecond)
	set.TextVar(&o.level, "log-level", slog.LevelInfo, "")
	set.Func("log-format", "", o.format.Set)
	set.BoolVar(&m.Profiling, "pprof", false, "")
	if err := set.Parse(lines(args)); err != nil {
		return o, err
	}
	given := map[string]bool{}
	set.Visit(func(f *flag.Flag) { given[f.Name] = true })
	o.single = given["id"] || given["cluster"]
	m.Cluster, m.ClientHosts = o.cluster.members, hosts.items
	return o, o.check(set.Args(), given)
}

// lines trims line breaks from each argument. An argument that comes from a Windows file may have them.
func lines(args []string) []string {
	clean := make([]string, len(args))
	for i, arg := range args {
		clean[i] = strings.Trim(arg, "\r\n")
	}
	return clean
}

// check refuses unexpected arguments, invalid values, and flags that do not go together.
func (o *options) check(rest []string, given map[string]bool) error {
	switch {
	case len(rest) > 0:
		return fmt.Errorf("unexpected argument %q", rest[0])
	case given["id"] && o.member.ID == 0:
		return errors.New("--id 0: ids begin at 1")
	case given["cluster"] && !given["id"]:
		return errors.New("--cluster without --id: use --id to specify which of the listed members to run")
	case given["id"] && !given["cluster"]:
		return errors.New("--id without --cluster: name the members, as in --cluster 1=http://a:12379,2=http://b:12379")
	case o.member.MaxConns <= 0:
		return errors.New("--max-clients must be positive")
	case o.member.RequestTimeout <= 0 || o.member.TickInterval <= 0:
		return errors.New("--request-timeout and --tick must be positive")
	}
	if o.single {
		return nil
	}
	for _, name := range []string{"join", "listen-client", "listen-peer", "peer-cert", "peer-key", "peer-ca",
		"client-cert", "client-key", "client-ca", "client-hosts", "token-file", "insecure"} {
		if given[name] {
			return fmt.Errorf("--%s applies only when running a single member: give --id and --cluster too", name)
		}
	}
	return nil
}

// members returns the configurations of the members that this process runs.
func (o *options) members() []member.Config {
	if o.single {
		cfg := o.member
		cfg.Dir = member.Dir(o.data, cfg.ID)
		return []member.Config{cfg}
	}
	cluster := []api.Member{
		{ID: 1, URL: "http://127.0.0.1:12379"},
		{ID: 2, URL: "http://127.0.0.1:22379"},
		{ID: 3, URL: "http://127.0.0.1:32379"},
	}
	var all []member.Config
	for _, m := range cluster {
		cfg := o.member
		cfg.ID, cfg.Cluster = m.ID, cluster
		cfg.ClientAddr = fmt.Sprintf("127.0.0.1:%d2380", m.ID)
		cfg.Dir = filepath.Join(o.data, fmt.Sprint(m.ID))
		all = append(all, cfg)
	}
	return all
}

// formatFlag is the format of the log: text or json.
type formatFlag string

const formatJSON formatFlag = "json"

func (f *formatFlag) Set(name string) error {
	if name != "text" && name != string(formatJSON) {
		return errors.New("the log format must be text or json")
	}
	*f = formatFlag(name)
	return nil
}
