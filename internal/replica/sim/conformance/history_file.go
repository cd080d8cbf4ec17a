package conformance

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raft/raft/internal/sys/textfile"
)

// Users keep history files for years, so format 1 must stay readable. docs/develop/test-tools.md describes it.
const (
	historyName   = "rafttest history "
	historyHeader = historyName + "1"
	// A file with digests has a header of its own, so that earlier versions do not take it for corrupt.
	digestsHeader = historyHeader + ".1"
	// maxHistoryBytes limits a file, and also the sum of its values once they are decompressed.
	maxHistoryBytes = 256 << 20
	// Values that would be longer than longestValue are compressed.
	longestValue = 2000
)

var errHistoryTooLarge = fmt.Errorf("the history is larger than the limit of %d MiB: make the test's commands and state smaller",
	maxHistoryBytes>>20)

// historyRun is a list of commands, with what a release has made of them.
type historyRun struct {
	// steps[n] is the moment after n commands.
	steps []step
	// files are those of a Persistent machine after the last step, or nil.
	files files
}

// step is a command with the state after it. The first step of a run has no command.
type step struct {
	line              int
	command, snapshot string
	result, read      summary
	// digest is empty unless the release is a replica.Digester.
	digest summary
}

// summary stands for a result or read, whose type a later release may not have: a checksum of the
// whole value, a space, and the beginning of its text.
type summary string

func summarize(v any) summary {
	whole := takeApart("", v, nil).text("")
	return summary(checksum(whole) + " " + show(v))
}

// summarizeDigest uses no CRC-32, which is the same for all digests that end in their own.
func summarizeDigest(digest []byte) summary {
	sum := sha256.Sum256(digest)
	return summary(fmt.Sprintf("%x %s", sum[:4], show(digest)))
}

func (s summary) parts() (sum, text string) {
	sum, text, _ = strings.Cut(string(s), " ")
	return sum, text
}

func (s summary) matches(v any) bool {
	recorded, _ := s.parts()
	sum, _ := summarize(v).parts()
	return sum == recorded
}

func checksum(text string) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) }

func formatHistory(runs []historyRun) string {
	header, text := historyHeader, ""
	for _, run := range runs {
		lines := run.lines()
		if slices.ContainsFunc(lines, isOfDigests) {
			header = digestsHeader
		}
		text += strings.Join(withChecksums(lines), "\n") + "\n"
	}
	return header + "\n" + text + "end\n"
}

// withChecksums ends the lines of a run. The last checksum does not cover the digests, so that a user can delete all of
// them, together with their own checksum. No other edit goes unnoticed.
func withChecksums(lines []string) []string {
	others := slices.DeleteFunc(slices.Clone(lines), isOfDigests)
	if len(others) < len(lines) {
		lines = append(slices.Clip(lines), digestsChecksum+checksum(strings.Join(lines, "\n")))
	}
	return append(slices.Clip(lines), "checksum "+checksum(strings.Join(others, "\n")))
}

const digestsChecksum = "digests "

func isOfDigests(line string) bool { return strings.HasPrefix(line, "digest") }

// lines leaves out a read, snapshot or digest that equals the one before.
func (r historyRun) lines() []string {
	lines := []string{"run"}
	add := func(word, value string) { lines = append(lines, formatLine(word, value)) }
	var last step
	for n, s := range r.steps {
		if n > 0 {
			add("command", s.command)
			add("result", string(s.result))
		}
		if s.read != last.read {
			add("read", string(s.read))
		}
		if s.snapshot != last.snapshot {
			add("snapshot", s.snapshot)
		}
		if s.digest != last.digest {
			add("digest", string(s.digest))
		}
		last = s
	}
	for _, name := range slices.Sorted(maps.Keys(r.files)) {
		if r.files[name].mode.IsDir() {
			add("directory", name)
		} else {
			add("file", name+"\x00"+r.files[name].data)
		}
	}
	return lines
}

func formatLine(word, value string) string {
	if plain := escape(value); len(plain) <= longestValue {
		return strings.TrimSpace(word + " " + plain)
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := io.WriteString(w, value)
	must(errors.Join(err, w.Close()))
	return word + ".gz " + base64.StdEncoding.EncodeToString(packed.Bytes())
}

// escape keeps JSON readable, and protects all bytes that an editor or git might change.
func escape(value string) string {
	var out []byte
	for i, b := range []byte(value) {
		endsInSpace := b == ' ' && i == len(value)-1
		if b < ' ' || b > '~' || b == '%' || endsInSpace {
			out = fmt.Appendf(out, "%%%02X", b)
		} else {
			out = append(out, b)
		}
	}
	return string(out)
}

// parseHistory returns the runs of a file. An error begins with the number of its line.
func parseHistory(text string, limit int) ([]historyRun, error) {
	header, body, _ := strings.Cut(strings.TrimRight(textfile.UnifyLineEnds(text), " \t\n"), "\n")
	if header = strings.TrimRight(header, " \t"); header != historyHeader && header != digestsHeader {
		format, isHistory := strings.CutPrefix(header, historyName)
		if isHistory {
			return nil, fmt.Errorf("1: the file has format %s, but this version reads only formats 1 and 1.1: upgrade rafttest", show(format))
		}
		return nil, corruptAt(1, fmt.Errorf("the file does not begin with %q", historyHeader))
	}
	p, number := historyParser{left: limit}, 1
	for line := range strings.Lines(body) {
		number++
		if err := p.parse(number, strings.TrimRight(line, " \t\n")); errors.Is(err, errHistoryTooLarge) {
			return nil, fmt.Errorf("%d: %w", number, err)
		} else if err != nil {
			return nil, corruptAt(number, err)
		}
	}
	if !p.ended {
		return nil, corruptAt(number, errors.New(`the file lacks its last line, "end"`))
	}
	return p.runs, nil
}

func corruptAt(line int, err error) error {
	return fmt.Errorf("%d: %w. The history file was truncated, merged or edited: restore it from version control", line, err)
}

type historyParser struct {
	runs []historyRun
	// run is the open run, and lines are its lines so far. Between runs, lines is nil.
	run   historyRun
	lines []string
	// left is the number of bytes that further values may have.
	left  int
	ended bool
}

func (p *historyParser) parse(number int, line string) error {
	switch {
	case p.ended:
		return errors.New(`the file continues after its last line, "end"`)
	case p.lines == nil && line == "run":
		p.run = historyRun{steps: []step{{line: number}}}
	case p.lines == nil && line == "end" && len(p.runs) > 0:
		p.ended = true
		return nil
	case p.lines == nil:
		return fmt.Errorf("the file has the line %s where a run must begin", show(line))
	case strings.HasPrefix(line, "checksum "):
		values := slices.DeleteFunc(slices.Clone(p.lines), func(l string) bool { return strings.HasPrefix(l, digestsChecksum) })
		if !slices.Equal(append(p.lines, line), withChecksums(values)) {
			return fmt.Errorf("the file's lines from line %d on do not match their checksum", p.run.steps[0].line)
		}
		p.runs = append(p.runs, p.run)
		p.lines = nil
		return nil
	default:
		if err := p.parseValue(number, line); err != nil {
			return err
		}
	}
	p.lines = append(p.lines, line)
	return nil
}

func (p *historyParser) parseValue(number int, line string) error {
	word, value, err := p.decode(line)
	if err != nil {
		return fmt.Errorf("the file has a line that cannot be decoded: %w", err)
	}
	if p.left -= len(value); p.left < 0 {
		return errHistoryTooLarge
	}
	s := &p.run.steps[len(p.run.steps)-1]
	switch word {
	case "command":
		if len(p.run.steps) > historyLength {
			return fmt.Errorf("the file has a run of more than %d commands", historyLength)
		}
		p.run.steps = append(p.run.steps, step{line: number, command: value, read: s.read, snapshot: s.snapshot, digest: s.digest})
	case "result":
		s.result = summary(value)
	case "read":
		s.read = summary(value)
	case "snapshot":
		s.snapshot = value
	case "digest":
		s.digest = summary(value)
	case "digests": // checked at the end of the run
	case "directory":
		return p.run.addFile(value, file{mode: fs.ModeDir})
	case "file":
		name, data, _ := strings.Cut(value, "\x00")
		return p.run.addFile(name, file{mode: 0o600, data: data})
	default:
		return fmt.Errorf("the file has the unknown line %s", show(line))
	}
	return nil
}

func (p *historyParser) decode(line string) (word, value string, err error) {
	word, value, _ = strings.Cut(line, " ")
	word, packed := strings.CutSuffix(word, ".gz")
	if !packed {
		value, err = url.PathUnescape(value)
		return word, value, err
	}
	r, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(value)))
	if err != nil {
		return "", "", err
	}
	data, err := io.ReadAll(io.LimitReader(r, int64(p.left)+1))
	return word, string(data), err
}

// addFile accepts only a new name inside a directory that the run already has.
func (r *historyRun) addFile(name string, f file) error {
	if r.files == nil {
		r.files = files{".": {mode: fs.ModeDir}}
	}
	if name == "." && f.mode.IsDir() {
		return nil
	}
	_, err := filepath.Localize(name)
	_, taken := r.files[name]
	if err != nil || taken || !r.files[path.Dir(name)].mode.IsDir() {
		return fmt.Errorf("the file stores the path %s, which is not a new, valid path inside the state machine's directory", show(name))
	}
	r.files[name] = f
	return nil
}
