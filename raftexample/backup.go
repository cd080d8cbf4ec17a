package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/raft/raft/internal/sys/wholefile"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/raftexample/raftnode"
)

const backupUsage = `raftexample backup FILE writes a backup of the cluster to FILE, and verifies it.

  --check       only verify an existing backup FILE, and print a summary
  --data DIR    back up a stopped member's data directory, such as
                raftexample-data/1, instead of a running cluster; includes all
                its log entries, even those not known to be committed
  --timeout 1h  the default timeout for this command
` + remoteUsage

func backupCommand(set *flag.FlagSet) task {
	dir := set.String("data", "", "")
	check := set.Bool("check", false, "")
	r := remoteFlags(set)
	r.timeout = time.Hour
	ofCluster := asking(r, func(ctx context.Context, c *client.Client, args []string, s streams) error {
		backup, err := writeBackup(args[0], func(w io.Writer) error { return c.Backup(ctx, w) })
		if err == nil {
			s.printf("%s: %d records, as of index %d, term %d\n", args[0],
				backup.Records, backup.Metadata.GetIndex(), backup.Metadata.GetTerm())
		}
		return err
	})
	return func(ctx context.Context, args []string, s streams) error {
		switch {
		case *check && *dir != "":
			return usagef("--check and --data: give only one of them")
		case *check:
			return checkBackup(args[0], s)
		case *dir != "":
			return backUpRemains(*dir, args[0], s)
		}
		return ofCluster(ctx, args, s)
	}
}

// checkBackup reads the whole backup and checks it in the same way as restore.
func checkBackup(path string, s streams) (err error) {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	cluster, rest, err := kvstore.ClusterOf(bufio.NewReaderSize(f, 1<<20))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	backup, err := kvstore.CheckBackup(rest)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	of := ""
	if cluster != "" { // backups of earlier versions do not name the cluster
		of = fmt.Sprintf(" of cluster %q", cluster)
	}
	s.printf("%s is intact: %d records%s, as of index %d, term %d\n", path,
		backup.Records, of, backup.Metadata.GetIndex(), backup.Metadata.GetTerm())
	return nil
}

func backUpRemains(data, path string, s streams) error {
	dir, err := member.OnlyDir(data)
	if err != nil {
		return err
	}
	var left member.Remains
	backup, err := writeBackup(path, func(w io.Writer) (err error) {
		left, err = member.BackUpRemains(dir, path+".scratch", w)
		return err
	})
	if err != nil {
		return err
	}
	s.printf("%s: %d records of member %d of cluster %q, as of term %d, index %d\n", path,
		backup.Records, left.ID, left.Cluster, backup.Metadata.GetTerm(), backup.Metadata.GetIndex())
	if beyond := backup.Metadata.GetIndex() - left.Commit; beyond > 0 {
		s.printf("the last %d log entries in the backup may or may not have been acknowledged to clients\n", beyond)
	}
	return nil
}

// writeBackup creates the backup file at path. It calls fill to write the contents to a temporary
// file, checks the contents, and only then gives the file its name. So path never names an
// incomplete backup.
func writeBackup(path string, fill func(io.Writer) error) (kvstore.Backup, error) {
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		return kvstore.Backup{}, errors.Join(err, usagef("%s already exists", path))
	}
	var backup kvstore.Backup
	err := wholefile.Write(path, 0o600, func(f io.Writer) (err error) {
		backup, err = fillAndCheck(f.(*os.File), fill)
		return err
	})
	return backup, err
}

func fillAndCheck(f *os.File, fill func(io.Writer) error) (kvstore.Backup, error) {
	w := bufio.NewWriterSize(f, 1<<20)
	if err := fill(w); err != nil {
		return kvstore.Backup{}, err
	}
	if err := w.Flush(); err != nil {
		return kvstore.Backup{}, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return kvstore.Backup{}, err
	}
	return kvstore.CheckBackup(bufio.NewReaderSize(f, 1<<20))
}

const restoreUsage = `raftexample restore FILE makes a new cluster of one member from a backup. Start
it with the command that is printed; then add the others, which begin empty:

  raftexample members add 2 http://b:12379 --learner
  raftexample --id 2 --join --cluster-name NAME --cluster 1=...,2=http://b:12379

  --cluster-name NAME    new name; must differ from the old cluster's
  --id N                 id of the member                               (1)
  --url URL              the member's peer URL     (http://127.0.0.1:12379)
  --data DIR             restore into DIR/{id}          (./raftexample-data)
`

func restoreCommand(set *flag.FlagSet) task {
	cluster := set.String("cluster-name", "", "")
	id := set.Uint64("id", 1, "")
	url := set.String("url", "http://127.0.0.1:12379", "")
	data := set.String("data", "raftexample-data", "")
	return func(_ context.Context, args []string, s streams) (err error) {
		if *cluster == "" {
			return usagef("--cluster-name is required: the restored cluster needs a new name, " +
				"so that members of the old cluster cannot connect to it")
		}
		if err := raftnode.CheckPeerURL(*url); err != nil {
			return usagef("%w", err)
		}
		f, err := os.Open(args[0])
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		dir := member.Dir(*data, *id)
		only := api.Member{ID: *id, URL: *url}
		backup, err := member.Restore(dir, *cluster, only, bufio.NewReaderSize(f, 1<<20))
		if errors.Is(err, member.ErrUsage) {
			return usagef("%w", err)
		}
		if err != nil {
			// A restore that fails halfway leaves files behind, and the next attempt would refuse a
			// directory that is not empty. So advise removing dir, but only if it has files. It has none
			// after an early failure, for example if the input is not a backup.
			if left, _ := os.ReadDir(dir); len(left) > 0 {
				err = fmt.Errorf("%w; remove %s before the next attempt", err, dir)
			}
			return err
		}
		s.printf("%d records, as of index %d, were restored to %s. To start the member:\n\n", backup.Records, backup.Metadata.GetIndex(), dir)
		printStart(only, *cluster, *data, s)
		return nil
	}
}

// printStart prints the shell command that starts a restored member. If the member needs
// certificates, it also prints the command that creates them.
func printStart(m api.Member, cluster, data string, s streams) {
	self := quoted(fmt.Sprintf("%d=%s", m.ID, m.URL))
	s.printf("  raftexample --id %d --cluster-name %s --cluster %s --data %s", m.ID, quoted(cluster), self, quoted(data))
	if strings.HasPrefix(m.URL, "https:") {
		s.printf(" \\\n    --peer-cert certs/member-%d.pem --peer-key certs/member-%[1]d.key --peer-ca certs/ca.pem", m.ID)
		s.printf("\n\nThe member needs certificates for the new cluster name. If you have no CA of your own, run:\n\n")
		s.printf("  raftexample certs --cluster-name %s --cluster %s", quoted(cluster), self)
	}
	s.printf("\n")
}
