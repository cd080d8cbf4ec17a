//go:build slow

package codec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// These tests check that members agree, whether or not they are built with jsonV2.

// formatOf is jsonFormat for a drawn type. Its commands are pointers to that type.
func formatOf(typ reflect.Type) *format[any] {
	all := layouts{known: map[reflect.Type]*layout{}}
	l := all.of(typ)
	return &format[any]{
		times: all.times,
		marshal: func(_ int, c any) ([]byte, bool, error) {
			var w writer
			if bad := w.value(reflect.ValueOf(c).Elem(), l); bad != nil {
				return nil, false, bad
			}
			if all.limited && mayHideZeros(w.out) {
				w.out = append(w.out, exactMark)
			}
			return w.out, !w.unsure, nil
		},
		read: func(data []byte) (any, bool) {
			v := reflect.New(typ)
			return v.Interface(), new(reader).command(data, v.Elem(), l)
		},
		unmarshal: func(data []byte) (any, error) {
			c := reflect.New(typ).Interface()
			return c, unmarshal(data, c)
		},
		unknown: func(data []byte, _ any) *fault { return findUnknown(data, l) },
	}
}

// show describes all that a state machine can see of an addressable value.
func show(v reflect.Value) string {
	var parts []string
	switch kind := v.Kind(); {
	case isTime(v.Type()):
		return timeAt(v).String()
	case isScalar(kind):
		return fmt.Sprintf("%#v", v)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			parts = append(parts, show(fieldOf(v, i)))
		}
	case kind != reflect.Array && v.IsNil():
		return "nil"
	case kind == reflect.Pointer || kind == reflect.Interface:
		return "&" + show(addressable(v.Elem()))
	case kind == reflect.Map:
		for key, value := range v.Seq2() {
			parts = append(parts, show(addressable(key))+":"+show(addressable(value)))
		}
		slices.Sort(parts)
	default:
		parts = append(parts, fmt.Sprint("cap=", v.Cap()))
		for _, element := range v.Seq2() {
			parts = append(parts, show(element))
		}
	}
	return fmt.Sprint(parts)
}

const refused = "refused"

// outcome describes the result of decoding into a pointer.
func outcome(pointer any, err error) string {
	if err != nil {
		return refused
	}
	return show(reflect.ValueOf(pointer))
}

// versions draws a type, an older version of it, and one with other types for the same names.
func versions(seed uint64) []reflect.Type {
	r := rand.New(rand.NewPCG(seed, 2))
	typ := randomType(r, 0)
	all := []reflect.Type{typ, randomType(r, 0)}
	if typ.Kind() == reflect.Struct && typ.Name() == "" && typ.NumField() > 1 {
		all = append(all, reflect.StructOf(slices.Collect(typ.Fields())[1:]))
	}
	return all
}

// drawTexts returns the commands that a member encodes for these types, with nil for each that it refuses. It also
// returns texts of other writers: those of package json, damaged ones and fragments.
func drawTexts(seed uint64, types []reflect.Type) (commands, others [][]byte) {
	values, damages := rand.New(rand.NewPCG(seed, 3)), rand.New(rand.NewPCG(seed, 4))
	for _, typ := range slices.Concat(types, types) {
		v := reflect.New(typ)
		fill(values, v.Elem(), -2)
		command, _ := formatOf(typ).encode(0, v.Interface())
		commands = append(commands, command)
		if plain, err := json.Marshal(v.Interface()); err == nil {
			others = append(others, plain, damage(damages, plain), damage(damages, plain), damage(damages, plain))
		}
		others = append(others, []byte(pick(damages, fragments...).String()))
	}
	return commands, others
}

func TestClassicAgreesWithJSON(t *testing.T) {
	if jsonV2 {
		t.Skip("package json has other rules in this build: set GOEXPERIMENT=nojsonv2")
	}
	for _, seed := range tier.Seeds(tier.Size(150, 3000)) {
		types := versions(seed)
		for _, text := range slices.Concat(drawTexts(seed, types)) {
			for _, typ := range types {
				checkClassic(t, typ, text)
			}
		}
	}
	for _, leaf := range leaves {
		quoted := reflect.StructOf([]reflect.StructField{{Name: "V", Type: reflect.TypeOf(leaf), Tag: `json:",string"`}})
		for _, text := range fragments {
			checkClassic(t, reflect.TypeOf(leaf), []byte(text))
			checkClassic(t, quoted, must(json.Marshal(of(text))))
			checkClassic(t, quoted, must(json.Marshal(of(`"`+text+`"`))))
		}
	}
}

func checkClassic(t *testing.T, typ reflect.Type, text []byte) {
	want, got := reflect.New(typ).Interface(), reflect.New(typ).Interface()
	require.Equal(t, outcome(want, json.Unmarshal(text, want)), outcome(got, unmarshalClassic(text, got)), "%q as %v", text, typ)
}

// The field Any keeps the command from the reader.
func TestTagsAndMethodsMeanTheSameInEachBuild(t *testing.T) {
	type command struct {
		Price  int       `json:"€"`
		Inline Put       `json:",inline"`
		Embed  Paint     `json:",embed"`
		At     time.Time `json:",format:unix"`
		Host   host
		Any    any
	}
	const stored = `{"Price":5,"Inline":{"Key":"k"},"Embed":{"Color":"red"},"At":"1970-01-01T00:00:01Z","Host":"ip:::1","Any":true}`
	want := command{5, Put{Key: "k"}, Paint{"red"}, time.Unix(1, 0).UTC(), host{netip.IPv6Loopback()}, true}
	assert.Equal(t, want, must(decode[command]([]byte(stored))))
	assert.Equal(t, stored, string(must(encode(want))))
}

// letter is what one build tells the other about a seed.
type letter struct {
	V2               bool
	Commands, Others [][]byte
	// Outcomes is only in the answer. It covers the texts of both letters.
	Outcomes []string
}

func writeLetter(seed uint64) letter {
	commands, others := drawTexts(seed, versions(seed))
	return letter{V2: jsonV2, Commands: commands, Others: others}
}

// decodeAll decodes each text of the letters as each version of the type, strictly and leniently.
func decodeAll(seed uint64, question, answer letter, report func(typ reflect.Type, text []byte, result string)) {
	for _, typ := range versions(seed) {
		f := formatOf(typ)
		for _, text := range slices.Concat(question.Commands, answer.Commands, question.Others, answer.Others) {
			report(typ, text, outcome(f.decode(text, true)))
			report(typ, text, outcome(f.decode(text, false)))
		}
	}
}

// lettersVariable names the file with the letters, if the test runs as the other build.
const lettersVariable = "CODEC_LETTERS"

func saveLetters(t *testing.T, path string, letters map[uint64]letter) {
	require.NoError(t, os.WriteFile(path, must(pack(letters).MarshalBinary()), 0o600))
}

func loadLetters(t *testing.T, path string) map[uint64]letter {
	var letters packed[map[uint64]letter]
	require.NoError(t, letters.UnmarshalBinary(must(os.ReadFile(path))))
	return letters.V
}

// answerLetters replaces each letter in the file by its answer.
func answerLetters(t *testing.T, path string) {
	letters := loadLetters(t, path)
	for seed, question := range letters {
		answer := writeLetter(seed)
		decodeAll(seed, question, answer, func(_ reflect.Type, _ []byte, result string) {
			answer.Outcomes = append(answer.Outcomes, result)
		})
		letters[seed] = answer
	}
	saveLetters(t, path, letters)
}

func askOtherBuild(t *testing.T, questions map[uint64]letter) (answers map[uint64]letter) {
	path := filepath.Join(t.TempDir(), "letters")
	saveLetters(t, path, questions)
	setting := "GOEXPERIMENT=jsonv2"
	if jsonV2 {
		setting = "GOEXPERIMENT=nojsonv2"
	}
	other := exec.CommandContext(t.Context(), "go", "test", "-tags=slow", "-count=1", "-run=^"+t.Name()+"$")
	other.Env = append(os.Environ(), setting, lettersVariable+"="+path)
	output, err := other.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return loadLetters(t, path)
}

func TestBuildsAgreeOnCommands(t *testing.T) {
	tier.Long(t)
	if path := os.Getenv(lettersVariable); path != "" {
		answerLetters(t, path)
		return
	}
	seeds := tier.Seeds(tier.Size(300, 1500))
	questions := map[uint64]letter{}
	for _, seed := range seeds {
		questions[seed] = writeLetter(seed)
	}
	answers := askOtherBuild(t, questions)
	var differences []string
	decoded := map[bool]int{}
	for _, seed := range seeds {
		question, answer := questions[seed], answers[seed]
		require.NotEqual(t, question.V2, answer.V2)
		for i, here := range question.Commands {
			if there := answer.Commands[i]; !bytes.Equal(here, there) { // Once of raftsql hashes them
				differences = append(differences, fmt.Sprintf("seed %d: encodes %q here, %q there", seed, here, there))
			}
		}
		decodeAll(seed, question, answer, func(typ reflect.Type, text []byte, here string) {
			there := answer.Outcomes[0]
			answer.Outcomes = answer.Outcomes[1:]
			decoded[here != refused]++
			if here != there {
				differences = append(differences, fmt.Sprintf("seed %d: %q as %v is %s here, %s there", seed, text, typ, here, there))
			}
		})
	}
	t.Logf("%d texts decoded, %d refused, %d differences", decoded[true], decoded[false], len(differences))
	slices.SortStableFunc(differences, func(a, b string) int { return len(a) - len(b) })
	differences = slices.Compact(differences)
	for _, shortest := range differences[:min(len(differences), 30)] {
		t.Error(shortest)
	}
	require.Greater(t, min(decoded[true], decoded[false]), 10*len(seeds), "the seeds must cover both outcomes")
}
