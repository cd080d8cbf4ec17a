package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/raft/raft/replica"
)

// The examples in this file use the state machine Counters of the package comment.

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// localConfigs returns the configurations of n members on this computer, and a function that deletes their data.
func localConfigs(n uint64) (configs []replica.Config, remove func()) {
	dir, members := must(os.MkdirTemp("", "example")), map[uint64]string{}
	for id := uint64(1); id <= n; id++ {
		l := must(net.Listen("tcp", "127.0.0.1:0"))
		members[id] = l.Addr().String()
		configs = append(configs, replica.Config{
			ID: id, Dir: filepath.Join(dir, fmt.Sprint(id)), Members: members, Listener: l, Plaintext: true, Logger: slog.New(slog.DiscardHandler),
		})
	}
	return configs, func() { check(os.RemoveAll(dir)) }
}

// localMembers opens a cluster of n members on this computer.
func localMembers(n uint64) (members []*replica.Member[Counters, Add, int], closeAll func()) {
	configs, remove := localConfigs(n)
	for _, cfg := range configs {
		members = append(members, must(replica.Open(context.Background(), cfg, Counters{})))
	}
	return members, func() {
		for _, m := range members {
			check(m.Close())
		}
		remove()
	}
}

func ExampleOpen() {
	dir := must(os.MkdirTemp("", "example"))
	defer os.RemoveAll(dir)
	cfg := replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}
	for range 2 { // the state outlasts a restart
		member := must(replica.Open(context.Background(), cfg, Counters{}))
		fmt.Println(member.Do(context.Background(), Add{"starts", 1}))
		check(member.Close())
	}
	// Output:
	// 1 <nil>
	// 2 <nil>
}

func ExampleMember_Do() {
	members, closeAll := localMembers(1)
	defer closeAll()
	switch visits, err := members[0].Do(context.Background(), Add{"visits", 1}); {
	case errors.Is(err, replica.ErrNoEffect):
		fmt.Println("not counted, so a retry is safe:", err)
	case err != nil:
		fmt.Println("perhaps counted:", err)
	default:
		fmt.Println("visit", visits)
	}
	// Output: visit 1
}

func ExampleMember_Read() {
	ctx := context.Background()
	members, closeAll := localMembers(3)
	defer closeAll()
	must(members[0].Do(ctx, Add{"visits", 1}))
	check(members[2].Read(ctx, func(c Counters) { fmt.Println(c) }))
	// Output: map[visits:1]
}

func ExampleMember_Submit() {
	members, closeAll := localMembers(1)
	defer closeAll()
	first := members[0].Submit(context.Background(), Add{"visits", 1})
	second := members[0].Submit(context.Background(), Add{"visits", 10})
	fmt.Println(must(first.Result()), must(second.Result()))
	// Output: 1 11
}

func ExampleWithTrace() {
	members, closeAll := localMembers(1)
	defer closeAll()
	ctx := replica.WithTrace(context.Background(), func(t replica.Trace) {
		if t.Err == nil && t.End.Sub(t.Start) > time.Second {
			slog.Warn("slow call", "queue", t.Admitted.Sub(t.Start), "retries", t.Proposed.Sub(t.Admitted),
				"commit", t.Committed.Sub(t.Proposed), "apply", t.Applied.Sub(t.Committed))
		}
		fmt.Println("read:", t.Read, "applied:", !t.Applied.IsZero())
	})
	must(members[0].Do(ctx, Add{"visits", 1}))
	check(members[0].Read(ctx, func(Counters) {}))
	// Output:
	// read: false applied: true
	// read: true applied: true
}

func ExampleMember_Wait() {
	ctx := context.Background()
	members, closeAll := localMembers(1)
	defer closeAll()
	for range 3 {
		members[0].Submit(ctx, Add{"visits", 1})
	}
	fmt.Println(members[0].Wait(ctx, func(c Counters) bool { return c["visits"] >= 3 }))
	// Output: <nil>
}

func ExampleMember_Leading() {
	members, closeAll := localMembers(1)
	defer closeAll()
	leading := must(members[0].Leading(context.Background()))
	fmt.Println(members[0].Do(leading, Add{"cleanups", 1})) // it is proposed only during this leadership
	// Output: 1 <nil>
}

func ExampleMember_Add() {
	ctx := context.Background()
	configs, remove := localConfigs(2)
	defer remove()
	addresses := configs[0].Members
	configs[0].Members, configs[1].Join = map[uint64]string{1: addresses[1]}, true
	founder, joiner := must(replica.Open(ctx, configs[0], Counters{})), must(replica.Open(ctx, configs[1], Counters{}))
	defer founder.Close()
	defer joiner.Close()
	check(founder.Add(ctx, 2, addresses[2]))
	fmt.Println(len(founder.Status().Members), "members")
	// Output: 2 members
}

func ExampleMember_Backup() {
	ctx := context.Background()
	members, closeAll := localMembers(1)
	defer closeAll()
	var backup bytes.Buffer
	must(members[0].Do(ctx, Add{"kept", 1}))
	check(members[0].Backup(ctx, &backup))
	must(members[0].Do(ctx, Add{"undone", 1}))
	check(members[0].Restore(ctx, &backup, Counters{}))
	check(members[0].Read(ctx, func(c Counters) { fmt.Println(c) }))
	// Output: map[kept:1]
}

// A client writes on one member, and reads its write on another.
func ExampleMember_ReadAfter() {
	ctx := context.Background()
	members, closeAll := localMembers(3)
	defer closeAll()
	must(members[0].Do(ctx, Add{"visits", 1}))
	cookie := members[0].Seen().String()

	var token replica.Token
	check(token.UnmarshalText([]byte(cookie)))
	check(members[2].ReadAfter(ctx, token, func(c Counters) { fmt.Println(c) }))
	// Output: map[visits:1]
}

// A cache follows the commands. It goes on at another member, and starts again after a gap.
func ExampleMember_Commands() {
	ctx := context.Background()
	members, closeAll := localMembers(3)
	defer closeAll()

	cache, token := Counters{}, replica.Token{}
	followUntil := func(m *replica.Member[Counters, Add, int], visits int) {
		for cache["visits"] != visits {
			for c, err := range m.Commands(ctx, token) {
				if errors.Is(err, replica.ErrGap) {
					fmt.Println("a gap")
					check(m.Read(ctx, func(state Counters) { cache, token = maps.Clone(state), m.Seen() }))
					break
				}
				check(err)
				if token = c.Token; cache.Apply(c.Command) == visits {
					break
				}
			}
		}
		fmt.Println(cache)
	}

	var backup bytes.Buffer
	followUntil(members[0], must(members[0].Do(ctx, Add{"visits", 1})))
	check(members[0].Backup(ctx, &backup))
	followUntil(members[1], must(members[0].Do(ctx, Add{"visits", 10})))
	check(members[0].Restore(ctx, &backup, Counters{}))
	followUntil(members[2], must(members[0].Do(ctx, Add{"visits", 100})))
	// Output:
	// map[visits:1]
	// map[visits:11]
	// a gap
	// map[visits:101]
}

// Version 2 of a program may not enable its new commands yet, because another member still runs version 1.
// Once it has enabled them by a command, it checks its state instead: see docs/program/changing.md.
func ExampleMember_Version() {
	ctx := context.Background()
	configs, remove := localConfigs(2)
	defer remove()
	configs[0].Version, configs[1].Version = 1, 2
	old, upgraded := must(replica.Open(ctx, configs[0], Counters{})), must(replica.Open(ctx, configs[1], Counters{}))
	defer old.Close()
	defer upgraded.Close()

	fmt.Println("may enable version 2:", upgraded.Version() >= 2)
	// Output: may enable version 2: false
}

// The key "panic" makes this state machine panic. The same program goes on without that command.
func ExampleRecoverBefore() {
	ctx, dir := context.Background(), must(os.MkdirTemp("", "example"))
	defer os.RemoveAll(dir)
	cfg := replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}
	member := must(replica.Open(ctx, cfg, Counters{}))
	must(member.Do(ctx, Add{"visits", 1}))
	member.Submit(ctx, Add{"panic", 1})
	<-member.Done()

	if failure, is := errors.AsType[*replica.ApplyError](member.Err()); is {
		check(replica.RecoverBefore(dir, failure.Index)) // on one member only, after all have stopped
	}
	member = must(replica.Open(ctx, cfg, Counters{}))
	defer member.Close()
	check(member.Read(ctx, func(c Counters) { fmt.Println(c) }))
	// Output: map[visits:1]
}

func ExampleStart() {
	ctx := context.Background()
	configs, remove := localConfigs(1)
	defer remove()
	host := must(replica.NewHost(configs[0]))
	defer host.Close()
	for id := uint64(1); id <= 2; id++ {
		member := must(replica.Start(ctx, host, replica.Group{ID: id}, Counters{}))
		fmt.Println("group", id, "counts", must(member.Do(ctx, Add{"visits", 1})))
	}
	// Output:
	// group 1 counts 1
	// group 2 counts 1
}

// A group leaves a host, and returns to it.
func ExampleHost_Remove() {
	ctx := context.Background()
	configs, remove := localConfigs(2)
	defer remove()
	first, second := must(replica.NewHost(configs[0])), must(replica.NewHost(configs[1]))
	defer first.Close()
	defer second.Close()
	stays := must(replica.Start(ctx, first, replica.Group{ID: 7}, Counters{}))
	leaves := must(replica.Start(ctx, second, replica.Group{ID: 7}, Counters{}))
	must(stays.Do(ctx, Add{"visits", 1}))

	check(stays.Remove(ctx, 2))
	<-leaves.Done()
	if err := leaves.Err(); !errors.Is(err, replica.ErrRemoved) {
		log.Fatal("the group may still need this member's data: ", err)
	}
	check(second.Remove(7))

	returns := must(replica.Start(ctx, second, replica.Group{ID: 7, Join: true}, Counters{}))
	check(stays.Add(ctx, 2, configs[1].Members[2]))
	check(returns.Read(ctx, func(c Counters) { fmt.Println(c) }))
	// Output: map[visits:1]
}
