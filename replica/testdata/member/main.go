// Member runs one member of a counter, for tests with several versions of the library. Its arguments
// are an id, a directory, and the members as JSON. If a fourth one is "peers", it uses the addresses of the
// members as Peers, and draws its id. It answers each line of its input with one line.
//
// It must also build with 0.2, whose clusters have no id. So it finds later fields and methods at run time.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/replica"
)

type Counter struct{ N int }

type Add struct{ By int }

func (c *Counter) Apply(a Add) int { c.N += a.By; return c.N }

func (c *Counter) Snapshot() (func(io.Writer) error, error) {
	state := *c
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (c *Counter) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(c) }

func main() {
	cfg := replica.Config{Dir: os.Args[2], Tick: 20 * time.Millisecond, SnapshotBytes: 500}
	cfg.ID, _ = strconv.ParseUint(os.Args[1], 10, 64)
	if err := json.Unmarshal([]byte(os.Args[3]), &cfg.Members); err != nil {
		log.Fatal(err)
	}
	if slices.Contains(os.Args[4:], "peers") {
		fields := reflect.ValueOf(&cfg).Elem()
		fields.FieldByName("Address").SetString(cfg.Members[cfg.ID])
		fields.FieldByName("Peers").Set(reflect.ValueOf(slices.Sorted(maps.Values(cfg.Members))))
		cfg.ID, cfg.Members = 0, nil
	}
	m, err := replica.Open(context.Background(), cfg, &Counter{})
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		result, err := perform(m, append(strings.Fields(lines.Text()), "0"))
		if err != nil {
			result = err
		}
		fmt.Println(result)
	}
	if err := m.Close(); err != nil {
		log.Print(err)
	}
}

// laterCalls are the methods that commit 8806283 lacks.
type laterCalls interface {
	Backup(context.Context, io.Writer) error
	Restore(context.Context, io.Reader, *Counter) error
	Verify(context.Context) error
}

// backupFile lies beside the directories of the members, which share it.
func backupFile() string { return filepath.Join(filepath.Dir(os.Args[2]), "backup") }

func perform(m *replica.Member[*Counter, Add, int], words []string) (result any, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	id, _ := strconv.ParseUint(words[1], 10, 64)
	switch words[0] {
	case "do":
		return m.Do(ctx, Add{1})
	case "read":
		err = m.Read(ctx, func(c *Counter) { result = c.N })
		return result, err
	case "add":
		return "ok", m.Add(ctx, id, words[2])
	case "replace":
		former, _ := strconv.ParseUint(words[3], 10, 64)
		return "ok", m.Replace(ctx, former, id, words[2])
	case "remove":
		return "ok", m.Remove(ctx, id)
	case "move":
		return "ok", m.Move(ctx, id, words[2])
	case "lead":
		return "ok", m.Lead(ctx, id)
	case "id":
		return m.Status().ID, nil
	case "backup":
		var backup bytes.Buffer
		if err := any(m).(laterCalls).Backup(ctx, &backup); err != nil {
			return nil, err
		}
		return "ok", os.WriteFile(backupFile(), backup.Bytes(), 0o600)
	case "restore":
		backup, err := os.ReadFile(backupFile())
		if err != nil {
			return nil, err
		}
		return "ok", any(m).(laterCalls).Restore(ctx, bytes.NewReader(backup), &Counter{})
	case "verify":
		return "ok", any(m).(laterCalls).Verify(ctx)
	case "spoil":
		return "ok", m.Read(ctx, func(c *Counter) { c.N += 1000 })
	case "status":
		status, err := json.Marshal(m.Status())
		return string(status), err
	case "survey":
		all, err := json.Marshal(reflect.ValueOf(m).MethodByName("Survey").Call([]reflect.Value{reflect.ValueOf(ctx)})[0].Interface())
		return string(all), err
	case "end":
		select {
		case <-m.Done():
		case <-ctx.Done():
		}
		return "running", m.Err()
	}
	if cluster := reflect.ValueOf(m.Status()).FieldByName("Cluster"); cluster.IsValid() {
		return cluster.String(), nil
	}
	return "", nil
}
