package main

import (
	"bytes"
	"io"
	"log/slog"
	"time"

	"github.com/raft/raft/raftexample/logqueue"
)

// lastLines limits the time for writing the last lines of the log.
const lastLines = time.Second

// openLog returns a writer for the log of members. Members never wait for the reader of the log.
func openLog(stderr io.Writer, opts options) *logqueue.Writer {
	return logqueue.New(stderr, func(lines uint64) []byte {
		var line bytes.Buffer
		newLogger(&line, slog.LevelWarn, opts.format).Warn("dropped logging output because the reader of standard error was too slow", "lines", lines)
		return line.Bytes()
	})
}

// newLogger returns a logger. The text format has no date, because tools that collect logs add one.
func newLogger(w io.Writer, level slog.Level, format formatFlag) *slog.Logger {
	if format == formatJSON {
		return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level}))
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{
		Level: level,
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && a.Key == slog.TimeKey {
				return slog.String(slog.TimeKey, a.Value.Time().Format("15:04:05.000"))
			}
			return a
		},
	}))
}
