package private

import (
	"errors"
	"io/fs"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestMessageOfAnyValueCostsLittle(t *testing.T) {
	type holder struct{ v any }
	long := strings.Repeat("x", 8<<20)
	cycle := map[int]any{}
	cycle[0] = cycle
	for name, test := range map[string]struct {
		reason any
		end    string
	}{
		"nil":             {nil, "<nil>"},
		"a small struct":  {&holder{[]int{1, 2}}, "&{[1 2]}"},
		"a Stringer":      {time.Second, "1s"},
		"a nil error":     {(*fs.PathError)(nil), "<nil>"},
		"at the limit":    {long[:MaxMessage], "xxx"},
		"a string":        {long, "x... (cut from 8388608 bytes)"},
		"an error":        {errors.New(long), "x... (cut from 8388608 bytes)"},
		"bytes":           {[]byte(long), "x... (cut from 8388608 bytes)"},
		"a long struct":   {holder{long[:5000]}, "x... (cut from 5002 bytes)"},
		"bytes in a part": {&holder{[]byte(long)}, "a *private.holder that is too large to print"},
		"a key":           {map[string]int{long: 1}, "too large to print"},
		"a cycle":         {cycle, "too large to print"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		message := MessageOf(test.reason)
		runtime.ReadMemStats(&after)
		assert.True(t, strings.HasSuffix(message, test.end), "%s: %.100s", name, message)
		assert.LessOrEqual(t, len(message), MaxMessage, name)
		assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(len(long)), name)
	}
}
