package durable

import (
	"time"

	"github.com/raft/raft/replica/certs"
)

// service is a member as the manual shows it.
var service = Config{Commands: structs, TLS: true}

// booking is a typical command: it has strings, numbers, a time and a list.
type booking struct {
	ID      string
	Guest   uint64
	Arrival time.Time
	Rooms   []room
	Wish    string
}

type room struct {
	Kind   string
	Nights int
	Rate   float64
}

// theBooking has valueSize bytes as JSON.
var theBooking = booking{
	ID:      "b83d41f7-0c2e-4a96-8d15-79e3c6a0f452",
	Guest:   7_250_981,
	Arrival: time.Date(2027, time.March, 14, 15, 30, 0, 250e6, time.UTC),
	Rooms:   []room{{Kind: "double-sea", Nights: 3, Rate: 129.5}, {Kind: "single-yard", Nights: 12, Rate: 74.25}},
	Wish:    "a quiet room with a desk, far from the stairs",
}

// tlsFiles are in the working directory, which the processes of a cluster share.
var tlsFiles = certs.In(".")

// issueCertificate writes tlsFiles into dir. All members use the same certificate.
func issueCertificate(dir string) error {
	files := certs.In(dir)
	authority, err := certs.OpenAuthority(files.CA, files.CA+".key", "compare")
	if err != nil {
		return err
	}
	return authority.Issue(files.Cert, files.Key, certs.ForHosts("member", []string{"127.0.0.1"}), 365*24*time.Hour)
}
