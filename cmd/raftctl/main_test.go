package main

import (
	"context"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
)

const asProgram = "RAFTCTL_TEST_RUN_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	os.Exit(m.Run())
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// user runs commands with an environment and a standard input.
type user struct {
	t   *testing.T
	env map[string]string
	in  io.Reader
}

func (u user) run(line string) (status int, stdout, stderr string) {
	var out, err strings.Builder
	ctx, cancel := context.WithTimeout(u.t.Context(), time.Minute)
	defer cancel()
	s := &session{Console: cli.Console{In: u.in, Out: &out, Err: &err, Env: func(name string) string { return u.env[name] }}}
	return s.run(ctx, strings.Fields(line)), out.String(), err.String()
}

// expect runs a command, checks its exit status, and that its output matches each pattern. It returns the standard output.
func (u user) expect(status int, line string, patterns ...string) string {
	u.t.Helper()
	got, stdout, stderr := u.run(line)
	require.Equal(u.t, status, got, "raftctl %s\n%s%s", line, stdout, stderr)
	for _, pattern := range patterns {
		require.Regexp(u.t, pattern, stdout+stderr, line)
	}
	return stdout
}

// typing returns the same user at a terminal.
func (u user) typing(text string) user {
	u.in = terminal{Reader: strings.NewReader(text)}
	return u
}

type terminal struct {
	io.Reader
	io.Writer
}

func (terminal) Stat() (fs.FileInfo, error) {
	return fstest.MapFS{"tty": {Mode: fs.ModeDevice | fs.ModeCharDevice}}.Stat("tty")
}

func save(t *testing.T, path, text string) {
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func utf16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func TestHelp(t *testing.T) {
	u := user{t: t}
	overview := u.expect(0, "")
	require.Equal(t, overview, u.expect(0, "--help"))
	for _, c := range commands {
		help := u.expect(0, "help "+c.Name, "Usage: raftctl "+c.Name)
		assert.Equal(t, help, u.expect(0, c.Name+" -h"))
		assert.Contains(t, overview, c.Summary)
		for line := range strings.Lines(help + overview) {
			assert.LessOrEqual(t, len(line), 90, line)
		}
	}
}

func TestVersion(t *testing.T) {
	for _, line := range []string{"version", "--version"} {
		user{t: t}.expect(0, line, `^raftctl \S+ .*go1`)
	}
}

func TestWrongCommandLines(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, says := range map[string]string{
		"stat":                                    `no command "stat"`,
		"--json":                                  "command is missing",
		"status":                                  "no URL specified",
		"status now":                              `unexpected argument "now"`,
		"status --yes":                            "status has no flag --yes",
		"status --wait 5":                         "a unit",
		"status --url ftp://127.0.0.1:1":          "is not a valid URL",
		"status --url http://me:pw@127.0.0.1:1":   "must not contain a user",
		"status --url 127.0.0.1:1 --group 1,2":    "only one group",
		"status --url 127.0.0.1:1 --url-file x":   "only one of them",
		"status --url 127.0.0.1:1 --cert x":       "must be used together",
		"members add":                             "ADDRESS is missing",
		"members replace 3":                       "ADDRESS is missing",
		"members replace 3 4":                     "ADDRESS is missing",
		"members add 4":                           "ADDRESS is missing",
		"members add a.example:7000 4":            "is not a valid ID",
		"members delete 4":                        `unexpected argument "delete"`,
		"backup .":                                "not a regular file",
		"backup --keep 0 hourly":                  "at least 1",
		"backup --keep 2 -":                       "needs a directory",
		"backup --keep 2 --check hourly":          "cannot be used with",
		"set-aside data":                          "no URL specified",
		"recover --if-stopped --force data":       "cannot be used with",
		"recover --if-stopped data":               "no URL specified",
		"restore -":                               "--yes",
		"recover":                                 "DIR is missing",
		"certs issue 1=a.example:7000":            "is not a host name",
		"certs issue https://a.example":           "is not a host name",
		"certs issue a.example --days 0":          "--days",
		"certs issue a.example --name ../members": "must be a plain directory name",
	} {
		user{t: t}.expect(cli.ExitUsage, line, says, "raftctl help")
	}
	require.Empty(t, must(os.ReadDir(".")))
}

func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log, screen strings.Builder
		for _, w := range []io.Writer{&log, terminal{Writer: &screen}} {
			p := (&cli.Console{Err: w}).StartProgress(size)
			must(p.Write(make([]byte, 3<<20)))
			time.Sleep(11 * time.Second)
			p.End()
		}
		require.Regexp(t, `^3.* MB \(5s\)\n3.* MB \(10s\)\n$`, log.String())
		require.Regexp(t, `^(\r3[^\r\n]* MB \(\d+s\) *){40,}\r +\r$`, screen.String())
	})
}

func FuzzHosts(f *testing.F) {
	for _, seed := range []string{"https://a.example:8000/raft/?group=7#top", "[::1]:7000, *.b;c.", "a:b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if hosts, err := parseHosts([]string{text}); err == nil {
			require.Equal(t, hosts, must(parseHosts(hosts)))
		}
	})
}
