package remote

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/saved"
)

func endpointsIn(t *testing.T, urls, token string) ([]*Endpoint, error) {
	require.NoError(t, os.WriteFile("urls", []byte(urls), 0o600))
	require.NoError(t, os.WriteFile("token", []byte(token), 0o600))
	var f Flags
	set := flag.NewFlagSet("raftctl", flag.ContinueOnError)
	f.Define(set, func(string) string { return "" })
	require.NoError(t, set.Parse([]string{"--url-file", "urls", "--token-file", "token"}))
	return f.Endpoints()
}

func TestURLsAndTokenInEachSavedForm(t *testing.T) {
	t.Chdir(t.TempDir())
	tokens := saved.Forms("secret\n")
	for form, urls := range saved.Forms("# Zürich\nhttps://a/raft/ # first\n\nhttps://b/raft/\n") {
		all, err := endpointsIn(t, urls, tokens[form])
		require.NoError(t, err, form)
		var got []string
		for _, e := range all {
			got = append(got, e.URL.String(), e.token)
		}
		require.Equal(t, []string{"https://a/raft/", "secret", "https://b/raft/", "secret"}, got, form)
	}
}

func TestErrorsNameTheFile(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, tt := range []struct{ urls, token, says string }{
		{"https://a/\n# Z\xfcrich", "secret", "urls: line 2: the input is not valid UTF-8"},
		{"https://a/", "s\x00e\x00", "token: line 1: the input is not valid UTF-8"},
		{"https://a/", "\ufeff\r\n", "token is empty"},
	} {
		_, err := endpointsIn(t, tt.urls, tt.token)
		require.ErrorContains(t, err, tt.says)
	}
}

func TestListOfURLsHasALimit(t *testing.T) {
	t.Chdir(t.TempDir())
	const url = "https://a/"
	long := url + strings.Repeat("a", longestURL-len(url))
	for list, fits := range map[string]bool{
		strings.Repeat(url+"\n", mostURLs): true, strings.Repeat(url+"\n", mostURLs+1): false, long: true, long + "a": false,
	} {
		if _, err := endpointsIn(t, list, "secret"); fits {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, "at most 10000 URLs, of at most 8192 bytes")
		}
	}
}
