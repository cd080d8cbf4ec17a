package repotests

import (
	"cmp"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
)

// In the table, a name that ends in a slash includes the packages below it. "~" stands for "internal/replica/".
const (
	core     = " . progress raftpb internal/core/ "
	plumbing = core + " internal/sys/ raftlog "
	values   = plumbing + " ~base ~membership ~wire ~codec ~private ~oldtext ~series ~sqlitefile "
	deciders = " ~admission ~belonging ~comparison ~health ~restore "
	engine   = values + deciders + " ~engine "
	product  = engine + " ~disk ~datadir ~snapshot ~transport ~runner ~kernel ~offline ~host "
	public   = plumbing + " rafthttp replica/ "
	anything = " / "
)

// mayImport says who may import whom, in files that are no tests. The first row that names a package counts.
var mayImport = []struct{ packages, imports string }{
	// The core.
	{"raftpb", ""},
	{"internal/core/ progress", "raftpb internal/core/"},
	{".", core},
	{"internal/sys/", "internal/sys/"},
	{"raftlog/ rafthttp", plumbing},

	// Package replica: values, the packages that decide, and those that do.
	{"~codec ~private ~oldtext ~series ~sqlitefile ~membership ~base ~wire", values},
	{deciders, values},
	{"~engine", values + deciders},
	{"~disk", plumbing},
	{"~snapshot ~transport", values + "~belonging"},
	{"~datadir", engine + "~disk ~snapshot"},
	{"~runner ~offline", engine + "~disk ~snapshot ~datadir"},
	{"~kernel", engine + "~disk ~snapshot ~datadir ~runner ~transport"},
	{"~host", engine + "~disk ~snapshot ~datadir ~runner ~transport ~kernel"},
	{"replica replica/layer", product + "replica"},
	{"replica/admin/", engine + "~snapshot replica internal/cli/advice internal/cli/webpage"},
	{"replica/", "internal/sys/"},

	// Test tools and test support. No other row lets a package import them.
	{"rafttest/internal/ rafttest/record rafttest/script rafttest/storagetest rafttest/trace",
		plumbing + "raftlog/memfs rafttest/ internal/testing/ internal/cli/advice"},
	{"internal/replica ~sim/ internal/testing/ protocoltests rafttest cmd/raftsim", anything},
	{"raftsql/sqltest raftsql/tools/internal/s3test raftfsm/internal/samples raftexample/chaos examples/internal/processes", anything},

	// The commands, the other modules and the examples.
	{"internal/cli/ cmd/", public + product + "internal/cli/"},
	{"raftsql/tools/", public + values + "raftsql/ examples/clientport internal/cli/"},
	{"raftsql/", public + values + "raftsql/ examples/clientport"},
	{"raftfsm", public + values},
	{"raftgrpc/", public + "~kernel raftgrpc/"},
	{"raftprom", public + "~series"},
	{"raftexample/", public + "raftexample/ internal/cli/"},
	{"examples/", public + "examples/clientport"},
}

func isAmong(path, names string) bool {
	return slices.ContainsFunc(strings.Fields(strings.ReplaceAll(names, "~", "internal/replica/")), func(name string) bool {
		return name == path || name == "/" || strings.HasSuffix(name, "/") && strings.HasPrefix(path+"/", name)
	})
}

// forbidden returns the imports that the table does not allow a package. known is false if the package has no row.
func forbidden(path string, imports []string) (_ []string, known bool) {
	for _, row := range mayImport {
		if isAmong(path, row.packages) {
			return slices.DeleteFunc(slices.Clone(imports), func(other string) bool { return isAmong(other, row.imports) }), true
		}
	}
	return nil, false
}

func TestSourceImportsFollowTheTable(t *testing.T) {
	t.Chdir(root)
	ci.NeedGo(t)
	list, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "work").Output()
	require.NoError(t, err)
	require.Contains(t, string(list), modulePath+"/replica ")
	for line := range strings.Lines(string(list)) {
		var ours []string
		for path := range strings.FieldsSeq(line) {
			if below, is := strings.CutPrefix(path+"/", modulePath+"/"); is {
				ours = append(ours, cmp.Or(strings.TrimSuffix(below, "/"), "."))
			}
		}
		wrong, known := forbidden(ours[0], ours[1:])
		assert.True(t, known, "%s needs a row in the table", ours[0])
		assert.Empty(t, wrong, "%s must not import these", ours[0])
	}
}

func TestSourceImportTableKeepsItsWalls(t *testing.T) {
	for importer, imported := range map[string]string{
		".":                         "raftlog",
		"internal/core/quorum":      "internal/sys/notify",
		"internal/sys/notify":       "raftpb",
		"internal/replica/snapshot": "internal/replica/engine",
		"internal/replica/engine":   "internal/replica/kernel",
		"internal/replica/runner":   "internal/replica/kernel",
		"internal/replica/kernel":   "internal/replica/host",
		"replica":                   "internal/replica/sim/simhost",
		"cmd/raftctl":               "internal/testing/ports",
		"raftsql/internal/driver":   "rafttest",
		"rafttest/internal/coresim": "replica",
	} {
		wrong, _ := forbidden(importer, []string{imported})
		assert.Equal(t, []string{imported}, wrong, importer)
	}
}

// The engine and the simulator are larger: their parts share one state.
func TestSourcePackagesBelowInternalAreSmall(t *testing.T) {
	const maxLines = 5000
	t.Chdir(root)
	for _, dir := range packages(t, "./internal/...") {
		lines := 0
		for _, s := range handWritten(t, dir) {
			lines += s.fset.File(s.file.FileStart).LineCount()
		}
		if !isAmong(strings.TrimPrefix(dir, "./"), "~engine ~sim/") {
			assert.LessOrEqual(t, lines, maxLines, dir)
		}
	}
}
