package conformance

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raft/raft/internal/sys/textfile"
)

const (
	// Record writes one run, which ends after historyLength commands, or once it has historyBytes and leastCommands.
	historyLength = 200
	leastCommands = 4
	historyBytes  = 1 << 20
	historySuffix = ".history"
)

var releaseName = regexp.MustCompile(`^[\pL\pN][\pL\pN._+-]{0,59}$`)

// CheckRelease returns an error unless Record can add a file for that release to dir.
func CheckRelease(dir, release string) error {
	if !releaseName.MatchString(release) || !filepath.IsLocal(release+historySuffix) {
		return fmt.Errorf(`%q cannot name a file: use up to 60 letters, digits and "._+-", and begin with a letter or digit, as in v1.4`, release)
	}
	path := filepath.Join(dir, release+historySuffix)
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s already exists, and a recording is never overwritten: choose the name of a new release, or unset the variable",
			path)
	}
	return nil
}

// HistoryFiles returns the paths of the history files in dir.
func HistoryFiles(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		hidden := strings.HasPrefix(entry.Name(), ".") // editors and macOS add such files
		if !hidden && strings.HasSuffix(entry.Name(), historySuffix) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths, nil
}

// Replay checks the machine against the history files in dir, and returns their number. Call Begin first.
func (t *Tester) Replay(tb testing.TB, dir string) (found int, err error) {
	tb.Helper()
	paths, err := HistoryFiles(dir)
	if err != nil {
		return 0, err
	}
	for _, path := range paths {
		found++
		text, err := textfile.Read(path, maxHistoryBytes)
		if err != nil {
			return found, err
		}
		notes, err := t.replayFile(path, text)
		if err != nil {
			return found, err
		}
		for _, note := range notes {
			tb.Logf("rafttest: %s", note)
		}
	}
	return found, nil
}

// Record adds the history file of a release to dir, and returns its path. Call CheckRelease and Begin first.
func (t *Tester) Record(tb testing.TB, dir, release string) (string, error) {
	tb.Helper()
	var run historyRun
	seed := uint64(crc32.ChecksumIEEE([]byte(release))) // each release adds other commands
	if f := guard(func() { run = t.recordRun(t.commands(seed, historyLength)) }); f != nil {
		return "", errors.New(f.example)
	}
	path := filepath.Join(dir, release+historySuffix)
	text, err := t.formatChecked(path, run)
	if err != nil && t.persistent {
		run.files = nil
		text, err = t.formatChecked(path, run)
	}
	if err != nil {
		return "", err
	}
	if t.persistent && run.files == nil {
		tb.Logf("rafttest: The state machine's files are not recorded, so a change of their layout will go unnoticed. "+
			"This is not a failure: the commands and snapshots are recorded. To record the files too, keep only regular files and directories "+
			"(no links or sockets) of at most %d MiB in all, and make sure that New loads the same state from a copy of them in another directory.", maxFileBytes>>20)
	}
	if commands := len(run.steps) - 1; commands < historyLength {
		tb.Logf("rafttest: Only %d of %d commands are recorded, because the history file would be too large. The recording is still valid. For more, "+
			"make the test's state smaller.",
			commands, historyLength)
	}
	return path, writeNew(path, text)
}

// formatChecked returns the text of a file, if the machine passes against it.
func (t *Tester) formatChecked(path string, run historyRun) (string, error) {
	text := formatHistory([]historyRun{run})
	if len(text) > maxHistoryBytes {
		return "", errHistoryTooLarge
	}
	if _, err := t.replayFile(path, text); err != nil {
		return "", fmt.Errorf("the state machine fails to replay the history that it has just recorded, which points to a bug in it; "+
			"check that Apply is deterministic, and that Snapshot and Restore carry the whole state: %w", err)
	}
	return text, nil
}

func (t *Tester) recordRun(commands []command) (run historyRun) {
	use := func(c *instance) {
		c.skipped = historySkipped
		packed, unpacked := 0, 0
		add := func(s step) {
			s.read = summarize(c.read())
			s.snapshot = string(c.snapshot().data)
			if t.habits.digests {
				s.digest = summarizeDigest(c.digest())
			}
			run.steps = append(run.steps, s)
			packed += len(formatLine("", s.command+s.snapshot))
			unpacked += len(s.command) + len(s.snapshot)
		}
		add(step{})
		for _, cmd := range commands {
			add(step{command: string(cmd.data), result: summarize(c.apply(cmd))})
			if packed > historyBytes && len(run.steps) > leastCommands || unpacked > maxHistoryBytes/4 {
				break
			}
		}
	}
	if !t.persistent {
		c := t.start()
		defer c.close()
		use(c)
		return run
	}
	var own string
	dir := t.kill(func(c *instance) {
		own = c.dir
		use(c)
		c.call(diskFails, "Sync", c.disk().Sync)
	})
	run.files = readFiles(dir)
	if !t.habits.outlivesClose {
		_ = os.RemoveAll(own) // so that files which refer to this path fail now, and not in a later test
	}
	return run
}

// writeNew fails if the file exists.
func writeNew(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
