package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

const usage = `raftexample is a replicated, linearizable key-value store over HTTP.

  raftexample                      run a three-member demo in this process
  raftexample --id N --cluster L   start or restart one member
  raftexample COMMAND              run a client or administration command:

    bootstrap             let a new cluster begin, once (not needed on loopback)
    put, get, del, list   write, read, delete and list keys
    status, health        show all members' status; check the health of one
    members               list, add, promote, move, remove; transfer leadership
    bench                 measure a cluster's throughput and latency
    backup, restore       back up all data; create a new cluster from a backup
    certs, version        create test certificates; print the version

  raftexample help COMMAND         describe a command and its flags
  raftexample help flags           list the flags for running a member

Examples:
  raftexample help certs           show how to run three members with TLS
  raftexample status --endpoints a:12380,b:12380 --ca ca.pem --token-file token
  raftexample put greeting hello
  raftexample members add 3 https://c:12379 --learner
  curl http://127.0.0.1:12380/kv/greeting       also /status, /members, /healthz
`

const flagsUsage = `raftexample --id N --cluster LIST runs a member; without both, it runs three.

  --data DIR             data of all members, in DIR/{id}   (./raftexample-data)
  --id N                 run this member only
  --cluster LIST         peer URLs: 1=http://host:12379,2=http://...
  --join                 join an existing cluster that has added this member
  --listen-client ADDR   address for clients                   (127.0.0.1:12380)
  --listen-peer ADDR     address for peers            (host and port of own URL)
  --peer-cert FILE, --peer-key FILE, --peer-ca FILE   TLS between peers (https)
  --client-cert FILE, --client-key FILE               TLS for clients
  --client-ca FILE       require client certificates signed by these CAs
  --token-file FILE      holds a token that clients must send: 16 bytes or more
  --client-hosts LIST    allowed Host names, on each port without token or TLS
  --max-clients N        connection limit; evicts the longest idle one    (1024)
  --insecure             listen beyond loopback without TLS or authentication
  --cluster-name NAME    must be the same on all members           (raftexample)
  --snapshot-entries N   compact the Raft log after N entries           (100000)
  --snapshot-bytes N     or after N bytes                             (67108864)
  --disk-reserve N       refuse writes below N bytes of free space    (67108864)
  --request-timeout D    how long a request may wait                        (5s)
  --tick D               heartbeat interval; election timeout is 10-20x  (100ms)
  --log-level LEVEL      debug, info, warn or error                       (info)
  --log-format FORMAT    text or json                                     (text)
  --pprof                serve /debug/pprof/ to clients
`

// help runs "raftexample help". It returns the exit status.
func help(args []string, s streams) int {
	text, topic := usage, ""
	if len(args) > 0 {
		topic = args[0]
	}
	c, known := commands()[topic]
	switch {
	case len(args) > 1:
		_, _ = fmt.Fprintln(s.err, "raftexample help: expected at most one command name")
		return 2
	case known:
		text = c.usage
	case topic == "flags":
		text = flagsUsage
	case topic != "" && topic != "help":
		return unknownCommand(topic, s.err)
	}
	_, _ = io.WriteString(s.out, text)
	return 0
}

// unknownCommand prints an error, and a command with a similar name if there is one. It returns the
// exit status.
func unknownCommand(name string, stderr io.Writer) int {
	names := append(slices.Sorted(maps.Keys(commands())), "help")
	nearest := slices.MinFunc(names, func(a, b string) int { return distance(name, a) - distance(name, b) })
	guess := ""
	if d := distance(name, nearest); d <= 2 && d < len(nearest)-1 {
		guess = fmt.Sprintf(" did you mean %s?", nearest)
	}
	_, _ = fmt.Fprintf(stderr, "raftexample: unknown command %q:%s see raftexample help\n", name, guess)
	return 2
}

// distance returns the number of bytes to insert, remove or replace to turn a into b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		corner := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := corner
			if a[i] != b[j] {
				change++
			}
			corner = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
