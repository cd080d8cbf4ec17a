package httpapi

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/raft/raft/raftexample/api"
)

const (
	// idempotencyHeader identifies a write, so that several attempts take effect only once.
	idempotencyHeader = "Idempotency-Key"
	// replayedHeader marks an answer that repeats the answer to an earlier attempt.
	replayedHeader = "Idempotency-Replayed"
)

func etag(revision uint64) string {
	return `"` + strconv.FormatUint(revision, 10) + `"`
}

// singleHeader returns the value of a header, or "" if there is none. It refuses an empty header.
// It also refuses a header that is given twice, because it would be unclear which value counts.
func singleHeader(h http.Header, name string) (string, error) {
	values := h.Values(name)
	switch {
	case len(values) == 0:
		return "", nil
	case len(values) > 1:
		return "", errorf(http.StatusBadRequest, "%s is given %d times", name, len(values))
	case values[0] == "":
		return "", errorf(http.StatusBadRequest, "%s is empty", name)
	}
	return values[0], nil
}

// headerCondition returns the condition in a write's headers. If-Match may be one tag or "*".
// If-None-Match may only be "*".
func headerCondition(h http.Header) (api.Condition, error) {
	match, matchErr := singleHeader(h, "If-Match")
	noneMatch, noneMatchErr := singleHeader(h, "If-None-Match")
	if err := cmp.Or(matchErr, noneMatchErr); err != nil {
		return api.Condition{}, err
	}
	return conditionOf(match, noneMatch, taggedRevision)
}

// conditionOf turns the values of If-Match and If-None-Match into a condition. A value is "" if the
// client has not given it. An If-Match other than "*" is parsed by the given function.
func conditionOf(match, noneMatch string, revision func(match string) (uint64, error)) (api.Condition, error) {
	switch {
	case match != "" && noneMatch != "":
		return api.Condition{}, errorf(http.StatusBadRequest, "If-Match and If-None-Match: give only one of them")
	case match == "*":
		return api.Condition{Kind: api.IfPresent}, nil
	case match != "":
		revision, err := revision(match)
		return api.Condition{Kind: api.IfRevision, Revision: revision}, err
	case noneMatch == "*":
		return api.Condition{Kind: api.IfAbsent}, nil
	case noneMatch != "":
		return api.Condition{}, errorf(http.StatusBadRequest, "If-None-Match of a write must be *")
	}
	return api.Condition{}, nil
}

func taggedRevision(tag string) (uint64, error) {
	quoted, isQuoted := strings.CutPrefix(tag, `"`)
	number, ends := strings.CutSuffix(quoted, `"`)
	revision, err := strconv.ParseUint(number, 10, 64)
	if !isQuoted || !ends || err != nil || revision == 0 {
		return 0, errorf(http.StatusBadRequest,
			"If-Match must be * or the ETag of a response, as in \"12\", with its quotes")
	}
	return revision, nil
}

// matches reports whether If-Match is true for a value with this tag: RFC 9110, section 13.1.1.
func matches(h http.Header, tag string) bool {
	values := h.Values("If-Match")
	return len(values) == 0 || containsTag(values, tag)
}

// noneMatches reports whether If-None-Match is true for a value with this tag: RFC 9110, section
// 13.1.2. The tag in the header may be weak (W/), because some proxies compress answers and weaken
// their tags.
func noneMatches(h http.Header, tag string) bool {
	values := h.Values("If-None-Match")
	return !containsTag(values, tag) && !containsTag(values, "W/"+tag)
}

// containsTag reports whether a header is "*" or contains the tag.
func containsTag(values []string, tag string) bool {
	list := strings.Join(values, ",")
	if list == "*" {
		return true
	}
	// Splitting at commas is safe, because our tags contain none.
	for other := range strings.SplitSeq(list, ",") {
		if strings.TrimSpace(other) == tag {
			return true
		}
	}
	return false
}
