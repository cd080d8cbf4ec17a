package cli

import (
	"flag"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/raft/raft/internal/sys/printable"
)

// help prints the help for a command, or for all if it is nil.
func (p *Program[S]) help(c *Command[S]) {
	if c == nil {
		p.Printf("%s\n", printable.Own(p.Intro))
		p.listCommands("")
		p.Printf("%s", printable.Own(p.Outro))
		return
	}
	p.Printf("%s\n", strings.TrimSpace("Usage: "+p.Name+" "+c.Name+" "+c.Args))
	for _, text := range []string{c.Summary, c.Details} {
		if text != "" {
			p.Printf("\n%s%s.\n", strings.ToUpper(text[:1]), printable.Own(strings.TrimSuffix(text[1:], ".")))
		}
	}
	p.listCommands(c.Name + " ")
	p.Printf("\n")
	for name := range strings.FieldsSeq(c.Flags) {
		f := p.Flags.Lookup(name)
		value, usage := flag.UnquoteUsage(f)
		if f.DefValue != "" && f.DefValue != "false" {
			usage += " (" + f.DefValue + ")"
		}
		p.Printf("  %-18s %s\n", "--"+name+" "+value, printable.Own(usage))
	}
	for name := range strings.FieldsSeq(c.Flags) {
		p.Printf("%s", printable.Own(p.Notes[name]))
	}
}

func (p *Program[S]) listCommands(prefix string) {
	gap := printable.Own("\n")
	for _, c := range p.Commands {
		if strings.HasPrefix(c.Name, prefix) && c.Summary != "" {
			p.Printf("%s  %-34s %s\n", gap, c.Name+" "+c.Args, c.Summary)
			gap = ""
		}
	}
}

// PrintVersion prints the version of the program.
func (c *Console) PrintVersion(program string) {
	version := "(devel)"
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		version = info.Main.Version
	}
	c.Printf("%s %s %s %s/%s\n", program, version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
