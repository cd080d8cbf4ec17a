package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"

	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/disk"
)

// markFindings is a file with what comparisons have found about the members of a group. It exists once one of them has
// differed. It outlasts the marks, so that a member that returns with an old mark cannot bring that back.
const markFindings = "findings"

// findingsFile is the content of that file, as JSON.
type findingsFile struct {
	Memory json.RawMessage // a comparison.Memory
	Sum    uint32          // its CRC-32
}

// Findings returns engine.GroupConfig.Findings. A corrupt file may have held a mark, so it counts as one until the
// next comparison.
func (m Marks) Findings() (*comparison.Memory, error) {
	data, err := disk.ReadFile(m.me.fs, m.Path(markFindings))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("replica: reading the result of the last comparison: %w", err)
	}
	var file findingsFile
	var memory comparison.Memory
	if json.Unmarshal(data, &file) != nil || file.Sum != crc32.ChecksumIEEE(file.Memory) || json.Unmarshal(file.Memory, &memory) != nil {
		unknown := comparison.Finding{Index: math.MaxUint64, Mark: comparison.Diverged, Verdict: comparison.Tied}
		memory = comparison.Memory{Findings: map[uint64]comparison.Finding{m.me.Get().ID: unknown}}
	}
	return &memory, nil
}

// SetFindings makes the findings durable.
func (m Marks) SetFindings(memory *comparison.Memory) error {
	data, err := json.Marshal(memory)
	if err != nil {
		return err
	}
	return WriteFile(m.me.fs, m.Path(markFindings), func(w io.Writer) error {
		return json.NewEncoder(w).Encode(findingsFile{Memory: data, Sum: crc32.ChecksumIEEE(data)})
	})
}
