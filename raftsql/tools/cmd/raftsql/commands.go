package main

import (
	"flag"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/remote"
)

var commands = []*cli.Command[*session]{
	{Name: "shell", Args: "[SQL]", Flags: shellFlags, Run: (*session).shell, Summary: "run SQL on a running cluster", Details: aboutShell},
	{Name: "export", Args: "DIR FILE [DIR]...", Flags: "salvage", Run: (*session).export,
		Summary: "export a stopped member's database to a SQLite file", Details: aboutExport},
	{Name: "archive", Args: "COMMAND...", Run: (*session).unknownOfArchive, Details: aboutStore},
	{Name: "archive init", Args: "STORE", Run: (*session).initArchive,
		Summary: "prepare a directory for a new archive", Details: aboutInit + aboutStore},
	{Name: "archive list", Args: "STORE", Flags: "at within table chain", Run: (*session).list,
		Summary: "list archived time ranges, gaps and changes", Details: aboutList + aboutTime + aboutStore},
	{Name: "archive check", Args: "STORE", Flags: "chain", Run: (*session).check,
		Summary: "read the whole archive, and report corruption", Details: aboutCheck + aboutStore},
	{Name: "archive extract", Args: "STORE FILE", Flags: "at chain", Run: (*session).extract,
		Summary: "write the database as of a given time to a file", Details: aboutExtract + aboutTime + aboutStore},
	{Name: "version", Run: (*session).version, Summary: "print the version of raftsql"},
}

// options holds the flags of all commands.
type options struct {
	remote.Flags
	archiveOptions
	file string

	write, csv, json, salvage bool
}

func (o *options) flags(getenv func(string) string) *flag.FlagSet {
	set := flag.NewFlagSet("raftsql", flag.ContinueOnError)
	o.Define(set, getenv)
	set.BoolVar(&o.write, "write", false, "let the SQL change the database")
	set.StringVar(&o.file, "file", "", "read the SQL from this `FILE`")
	set.BoolVar(&o.csv, "csv", false, "print CSV")
	o.archiveOptions.define(set)
	set.BoolVar(&o.salvage, "salvage", false, "export despite corrupt data, and report what may be missing")
	set.BoolVar(&o.json, "json", false, "print JSON")
	return set
}

const aboutAll = `
Flags may come before or after arguments. "raftsql help COMMAND" lists them.

Exit status: 0 success, 1 failure, 2 usage error, 3 unknown outcome (the call may have
taken effect), 4 the file or archive may be incomplete.
`
