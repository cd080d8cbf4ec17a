package main

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/clientport"
	"github.com/raft/raft/internal/testing/browser"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica/admin"
)

func TestPageWorksWithATokenAsPassword(t *testing.T) {
	browser.Find(t)
	const token = "a-token-for-clients"
	t.Setenv("RAFT_TOKEN", "a-token-for-admins")
	t.Setenv("RAFT_CLIENT_TOKEN", token)
	db := sqltest.NewCluster(t, 1, raftsql.New(schema)).DB(1)
	port, err := clientport.Open("127.0.0.1:0", nil, false)
	require.NoError(t, err)
	t.Cleanup(port.Close)
	go func() { _ = port.Serve(port.Routes(site(db), db.Handler(admin.Options{Token: port.AdminToken}))) }()

	// The browser saves the password of a URL, as it does that of its dialog.
	p := browser.Open(t, strings.Replace(port.URL, "//", "//user:"+token+"@", 1), browser.Window{})
	p.See("location.href = location.origin + '/?again'")
	p.Until("location.search === '?again' && document.readyState === 'complete' && !$('empty').hidden")
	p.Click("note")
	p.Type("green tea")
	p.Press("Enter", false)
	p.Until("$('notes').textContent === 'green tea'")
}

func TestPageShowsANoteOfAnotherMember(t *testing.T) {
	browser.Find(t)
	c := sqltest.NewCluster(t, 3, raftsql.New(schema))
	open := func(id uint64, w browser.Window) (*browser.Page, *httptest.Server) {
		server := httptest.NewServer(site(c.DB(id)))
		t.Cleanup(server.Close)
		p := browser.Open(t, server.URL, w)
		p.Until("!$('empty').hidden")
		return p, server
	}
	writer, _ := open(1, browser.Window{Width: 360, Height: 640, Dark: true})
	reader, server := open(2, browser.Window{})
	add := func(note string) {
		writer.Until("$('note').value === ''")
		writer.Click("note")
		writer.Type(note)
		writer.Press("Enter", false)
	}

	const markup = `<b>green</b> tea &amp; "café"`
	add(markup)
	reader.Until("$('notes').children.length === 1 && $('empty').hidden")
	require.Equal(t, markup, reader.See("$('notes').textContent"), "a note stays text")

	server.CloseClientConnections()
	add("written while the reader was away")
	reader.Until("$('notes').children.length === 2 && $('notes').children[0].textContent.startsWith('written')")
	reader.Screenshot("notes")

	writer.Until("$('note').value === ''")
	require.NoError(t, c.Stop(1))
	add("kept")
	writer.Until("$('failure').textContent !== '' && $('state').textContent.startsWith('Not connected')")
	require.Equal(t, "kept", writer.See("$('note').value"))
	writer.Screenshot("notes-stopped")
}
