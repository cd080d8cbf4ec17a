//go:build !linux

package durable

import (
	"os"
	"time"
)

func syncData(f *os.File) error { return f.Sync() }

func sleepUntil(t time.Time) { time.Sleep(time.Until(t)) }
