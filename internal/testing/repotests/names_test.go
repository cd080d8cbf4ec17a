package repotests

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// fixedNames are the pages and headings that programs print, or that doc comments of a release link by their URL.
// Users still run and read those releases, so add to this list, but never remove from it.
var fixedNames = []string{
	"docs/README.md",
	"docs/errors.md",
	"docs/grpc.md",
	"docs/upgrading.md#repair-a-stored-confstate",
	"docs/core/configuration-changes.md",
	"docs/core/contract.md",
	"docs/core/follower-commits.md",
	"docs/core/own-storage.md#pebble-and-bbolt",
	"docs/core/proposals.md",
	"docs/core/recovery.md",
	"docs/core/slow-reads.md",
	"docs/core/start.md",
	"docs/core/storage.md",
	"docs/core/testing.md",
	"docs/core/testing-program.md",
	"docs/develop/durable-writes.md",
	"docs/move/differences-from-etcd.md",
	"docs/operate/backups.md#repair-a-diverged-member",
	"docs/operate/deploy.md",
	"docs/operate/disasters.md#a-member-has-lost-data",
	"docs/operate/disasters.md#files-were-deleted-under-a-running-member",
	"docs/operate/disasters.md#two-clusters",
	"docs/operate/health.md",
	"docs/operate/members.md",
	"docs/operate/network.md",
	"docs/operate/restore-checklist.md",
	"docs/operate/sql-archive.md",
	"docs/program/calls.md#long-polls",
	"docs/program/calls.md#positions",
	"docs/program/changing.md",
	"docs/program/changing.md#keep-the-digest",
	"docs/program/commands.md",
	"docs/program/leading.md",
	"docs/program/sql.md#migration-tools",
	"docs/program/state-machine.md",
	"examples/kv/README.md",
	"raftexample/docs/operating.md#losing-a-majority",
	"raftexample/docs/operating.md#replacing-a-member",
}

func TestDocsKeepTheirFixedNames(t *testing.T) {
	t.Chdir(root)
	docs := documents(t)
	for _, name := range fixedNames {
		page, heading, _ := strings.Cut(name, "#")
		text, exists := docs[filepath.FromSlash(page)]
		if assert.True(t, exists, "%s must stay", page) && heading != "" {
			assert.Contains(t, anchors(text), heading, page)
		}
	}
}

func TestDocsFixEachNameInAURL(t *testing.T) {
	t.Chdir(root)
	urls := regexp.MustCompile(`/blob/main/([\w/-]+\.md(#[\w-]+)?)`)
	fixed := strings.Join(fixedNames, "\n")
	eachSource(t, func(name, text string) {
		for _, m := range urls.FindAllStringSubmatch(text, -1) {
			assert.Contains(t, fixed, m[1], "%s has a URL that its release will need: add it to fixedNames", name)
		}
	})
}

// A link leads to the first heading of a name, so a second one cannot be linked.
func TestDocsHeadingsAreUnique(t *testing.T) {
	t.Chdir(root)
	for name, text := range documents(t) {
		seen := map[string]bool{}
		for _, a := range anchors(text) {
			assert.False(t, seen[a], "%s has two headings %s", name, a)
			seen[a] = true
		}
	}
}
