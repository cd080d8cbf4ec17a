package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
)

// Limits of batches.
const (
	// maxBatchValues limits the total size of the values in the answer to a batch. It is at least
	// MaxValueBytes, so that one value always fits.
	maxBatchValues = MaxValueBytes
	// maxBatchFound limits the total size of the values that a batch looks up, including those that
	// it skips. A batch skips a value that does not fit into the answer, and goes on, because a
	// smaller value may still fit.
	maxBatchFound = 2 * maxBatchValues
	// maxBatched limits the number of operations in all batches in progress.
	maxBatched = 4 * api.MaxBatchOps
	// resultBytes is the approximate size of a result without its value.
	resultBytes = 256
)

func decodeBatch(body []byte) ([]api.BatchOp, error) {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := expect(d, json.Delim('{'), "ops", json.Delim('[')); err != nil {
		return nil, err
	}
	var ops []api.BatchOp
	end := int64(len(bytes.TrimRight(body, " \t\r\n"))) // More is true at the end of a cut body
	// Decode the operations one by one, and stop at the limit, so that further ones take no memory.
	for d.More() && d.InputOffset() < end {
		if len(ops) == api.MaxBatchOps {
			return nil, errorf(http.StatusBadRequest, "the batch has more than %d operations", api.MaxBatchOps)
		}
		op, err := decodeOp(d, body)
		if err != nil {
			return nil, errorf(http.StatusBadRequest, "operation %d of the batch: %v", len(ops)+1, err)
		}
		ops = append(ops, op)
	}
	if err := expect(d, json.Delim(']'), json.Delim('}')); err != nil {
		return nil, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errorf(http.StatusBadRequest, "the request body has trailing data after the batch")
	}
	return ops, nil
}

// syntaxFault returns a message about the first syntax error in body, or "" if it is valid JSON.
func syntaxFault(body []byte) string {
	offset, invalid := syntaxOffset(body)
	if !invalid || len(body) == 0 {
		return ""
	}
	// The version of package json decides whether the offset lies before, inside or after the character.
	first, _ := syntaxOffset([]byte("?"))
	at := min(max(offset-first, 0), len(body)-1)
	for at > 0 && !utf8.RuneStart(body[at]) && body[at-1] >= utf8.RuneSelf {
		at--
	}
	line := 1 + bytes.Count(body[:at], []byte("\n"))
	found, _ := utf8.DecodeRune(body[at:])
	return fmt.Sprintf(" (line %d, at %q)", line, found)
}

func syntaxOffset(text []byte) (offset int, invalid bool) {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage)))
	if !ok {
		return 0, false
	}
	return int(syntax.Offset), true
}

func decodeOp(d *json.Decoder, body []byte) (op api.BatchOp, err error) {
	begin := d.InputOffset()
	if err := d.Decode(&op); err != nil {
		return op, err
	}
	if err := checkForm(body[begin:d.InputOffset()]); err != nil {
		return op, err
	}
	return op, checkOp(&op)
}

// checkForm refuses unclear input that the JSON decoder would accept. op must be valid JSON. It
// must not contain:
//   - a field name with capital letters, or the same field twice;
//   - a list of numbers as the value;
//   - null. A null may be a condition that the client forgot to set, so it must not mean "no
//     condition".
func checkForm(op []byte) error {
	seen := 0
	for {
		before, rest, found := bytes.Cut(op, []byte(`"`))
		if bytes.IndexByte(before, '[') >= 0 {
			return errors.New("unexpected JSON array: a value must be a base64 string")
		}
		if !found {
			return nil
		}
		text := rest[:endOfString(rest)]
		op = bytes.TrimLeft(rest[len(text)+1:], " \t\r\n")
		if op[0] != ':' {
			continue
		}
		at := slices.Index(opFields, string(text))
		if at < 0 || seen&(1<<at) != 0 {
			return fmt.Errorf("field %q is unknown or duplicated", text)
		}
		seen |= 1 << at
		if value := bytes.TrimLeft(op[1:], " \t\r\n"); bytes.HasPrefix(value, []byte("null")) {
			return fmt.Errorf("field %q is null: omit the field instead", text)
		}
	}
}

var opFields = []string{"op", "key", "value", "consistency", "if_match", "if_none_match", "idempotency_key"}

// endOfString returns the index of the quotation mark that ends a valid JSON string. The text
// begins after the opening quotation mark.
func endOfString(text []byte) int {
	for i := 0; ; i++ {
		i += bytes.IndexByte(text[i:], '"')
		before := bytes.TrimRight(text[:i], `\`)
		if (i-len(before))%2 == 0 {
			return i
		}
	}
}

// expect reads JSON tokens, and returns an error if they differ from want.
func expect(d *json.Decoder, want ...json.Token) error {
	for _, token := range want {
		got, err := d.Token()
		if errors.Is(err, io.EOF) {
			err = errors.New(`unexpected end of JSON: a batch must be of the form {"ops": [...]}`)
		}
		if err != nil {
			return errorf(http.StatusBadRequest, "invalid batch request: %v", err)
		}
		if got != token {
			return errorf(http.StatusBadRequest, `invalid batch request: found %v instead of %v: the body must be of the form {"ops": [...]}`, got, token)
		}
	}
	return nil
}

// checkOp refuses an unknown operation, a put without a value, and fields that would have no
// effect.
func checkOp(op *api.BatchOp) error {
	switch op.Op {
	case api.BatchPut:
		if op.Value == nil {
			return errors.New(`a put operation needs a value field, which may be ""`)
		}
	case api.BatchGet:
		if op.IfMatch != nil || op.IfNoneMatch != nil || op.IdempotencyKey != nil {
			return errors.New("a get operation accepts no condition (if_match, if_none_match) and no idempotency_key")
		}
	case api.BatchDelete:
	default:
		return errors.New("unknown op " + strconv.Quote(op.Op) + ": it must be put, get or delete")
	}
	if op.Op != api.BatchPut && op.Value != nil {
		return errors.New("only a put operation may have a value field")
	}
	if op.Op != api.BatchGet && op.Consistency != nil {
		return errors.New("only a get operation may have a consistency field")
	}
	return nil
}

// keyOfOp returns the key of an operation. The encoded key must be ASCII, as in a URL. Other keys
// are refused, because the JSON decoder replaces invalid UTF-8 by another character, and the
// operation would then use the wrong key.
func keyOfOp(op *api.BatchOp) (string, error) {
	if !isASCII(op.Key) {
		return "", errorf(http.StatusBadRequest, "malformed key: non-ASCII characters must be percent-encoded")
	}
	return decodeKey(op.Key)
}

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= 0x80 {
			return false
		}
	}
	return true
}

// optionalField returns the value of a field, or "" if the field is absent. It refuses a field that
// is empty or not in ASCII.
func optionalField(name string, field *string) (string, error) {
	switch {
	case field == nil:
		return "", nil
	case *field == "":
		return "", errorf(http.StatusBadRequest, "%s is empty", name)
	case !isASCII(*field):
		return "", errorf(http.StatusBadRequest, "%s must contain only ASCII characters", name)
	}
	return *field, nil
}

func conditionOfOp(op *api.BatchOp) (api.Condition, error) {
	match, matchErr := optionalField("if_match", op.IfMatch)
	noneMatch, noneMatchErr := optionalField("if_none_match", op.IfNoneMatch)
	if err := cmp.Or(matchErr, noneMatchErr); err != nil {
		return api.Condition{}, err
	}
	return conditionOf(match, noneMatch, func(match string) (uint64, error) {
		revision, err := strconv.ParseUint(match, 10, 64)
		if err != nil || revision == 0 {
			return 0, errorf(http.StatusBadRequest, "if_match %q: it must be * or a revision", match)
		}
		return revision, nil
	})
}

func commandOfOp(op *api.BatchOp) (kvstore.Command, error) {
	key, keyErr := keyOfOp(op)
	condition, conditionErr := conditionOfOp(op)
	idempotency, idempotencyErr := optionalField("idempotency_key", op.IdempotencyKey)
	if err := cmp.Or(keyErr, conditionErr, idempotencyErr); err != nil {
		return kvstore.Command{}, err
	}
	verb := kvstore.OpDelete
	if op.Op == api.BatchPut {
		verb = kvstore.OpPut
	}
	cmd, err := newCommand(verb, key, condition, idempotency)
	if err == nil && len(op.Value) > MaxValueBytes {
		err = tooLarge(MaxValueBytes)
	}
	cmd.Value = op.Value
	return cmd, err
}
