package access

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

var tokens = []struct{ text, token, problem string }{
	{"secret", "secret", ""},
	{"\ufeff secret\r\n\r\n", "secret", ""},
	{"\ufeff\"secret\" \n", "secret", ""},
	{"'secret'", "secret", ""},
	{"“secret”", "secret", ""},
	{`se"cret'`, `se"cret'`, ""},
	{`"`, `"`, ""},
	{`""`, "", "empty"},
	{"old\nnew\n", "", "several lines"},
	{"se\u200bcret", "", "character 3 of the token is U+200B"},
	{"\xff\xfes\x00e\x00", "", "UTF-16"},
}

func TestCleanToken(t *testing.T) {
	for _, test := range tokens {
		token, err := CleanToken(test.text)
		require.Equal(t, test.token, token)
		if test.problem != "" {
			require.ErrorContains(t, err, test.problem)
		}
	}
}

// A clean token survives the way through a header.
func FuzzCleanToken(f *testing.F) {
	for _, test := range tokens {
		f.Add(test.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		token, err := CleanToken(text)
		if err != nil {
			return
		}
		sent, _ := Bearer(&http.Request{Header: http.Header{"Authorization": {"Bearer " + token}}})
		again, err := CleanToken(sent)
		require.NoError(t, err)
		require.True(t, Matches(again, SumOf(token)))
	})
}
