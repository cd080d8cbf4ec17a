package measure

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
)

// Machine describes the machine, the libraries and the settings of a measurement.
type Machine struct {
	CPU   string `json:"cpu"`
	Cores int    `json:"cores"`
	// Procs is GOMAXPROCS.
	Procs int    `json:"procs"`
	OS    string `json:"os"`
	Go    string `json:"go"`
	// Load is the load average at the beginning, if the system reports it.
	Load string `json:"load,omitempty"`
	// Libraries are the compared modules with their versions.
	Libraries []string `json:"libraries"`
	// Settings describe the settings of the libraries, with one line for each kind of work.
	Settings []string `json:"settings"`
}

// ThisMachine describes the machine, and the versions of these modules in the program.
func ThisMachine(modules ...string) Machine {
	m := Machine{
		CPU:   LineOf("/proc/cpuinfo", "model name"),
		Cores: runtime.NumCPU(),
		Procs: runtime.GOMAXPROCS(0),
		OS:    runtime.GOOS + "/" + runtime.GOARCH,
		Go:    runtime.Version(),
	}
	if load, err := os.ReadFile("/proc/loadavg"); err == nil {
		m.Load = strings.Join(strings.Fields(string(load))[:3], " ")
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return m
	}
	for _, name := range modules {
		for _, dep := range info.Deps {
			if dep.Path == name {
				m.Libraries = append(m.Libraries, name+" "+dep.Version)
			}
		}
	}
	return m
}

// LineOf finds the first line of the form "key : value" in a file, and returns its value. It
// returns "unknown" if there is none.
func LineOf(name, key string) string {
	text, _ := os.ReadFile(name) // only Linux has the file
	for line := range strings.Lines(string(text)) {
		if k, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(k) == key {
			return strings.TrimSpace(v)
		}
	}
	return "unknown"
}

// String returns the note below the tables.
func (m Machine) String() string {
	note := fmt.Sprintf("Machine: %s, %d cores, %s, %s", m.CPU, m.Cores, m.OS, m.Go)
	if m.Procs != m.Cores {
		note += fmt.Sprintf(", GOMAXPROCS=%d", m.Procs)
	}
	if m.Load != "" {
		note += ", load average at the beginning " + m.Load
	}
	note += ".\nLibraries: " + strings.Join(m.Libraries, ", ") + "."
	for _, s := range m.Settings {
		note += "\n" + s + "."
	}
	return note
}
