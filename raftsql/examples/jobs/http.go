package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/raft/raft/examples/clientport"
	"github.com/raft/raft/raftsql"
)

// patience limits the wait for the cluster.
const patience = 10 * time.Second

var errRequest = errors.New("bad request")

func handler(db *raftsql.DB) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /jobs", func(w http.ResponseWriter, r *http.Request) {
		const largestJob = 128 << 10
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, largestJob))
		if err != nil || !utf8.Valid(body) {
			answer(w, nil, fmt.Errorf("%w: a job must be UTF-8 text of at most 128 KiB", errRequest))
			return
		}
		id, err := do(r, db, enqueue, string(body))
		answer(w, map[string]int64{"id": id}, err)
	})
	mux.HandleFunc("POST /leases", func(w http.ResponseWriter, r *http.Request) {
		job, err := poll(r, db)
		answer(w, job, err)
	})
	mux.HandleFunc("DELETE /leases/{lease}", func(w http.ResponseWriter, r *http.Request) {
		id, err := do(r, db, finish, strings.ToValidUTF8(r.PathValue("lease"), "?"))
		answer(w, map[string]int64{"id": id}, err)
	})
	mux.HandleFunc("GET /jobs", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), patience)
		defer cancel()
		var all, leased int
		err := db.Read(ctx, func(tx *raftsql.Tx) error {
			return tx.QueryRow("SELECT count(*), count(lease) FROM jobs").Scan(&all, &leased)
		})
		answer(w, map[string]int{"waiting": all - leased, "leased": leased}, err)
	})
	return mux
}

func do[In, Out any](r *http.Request, db *raftsql.DB, command *raftsql.Command[In, Out], in In) (Out, error) {
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	return command.Do(ctx, db, in, raftsql.Once(r.Header.Get("Idempotency-Key")))
}

// poll takes a job as soon as there is one. Another worker may be faster, so it tries again.
func poll(r *http.Request, db *raftsql.DB) (Job, error) {
	lease, errLease := time.ParseDuration(cmp.Or(r.FormValue("for"), "30s"))
	wait, errWait := time.ParseDuration(cmp.Or(r.FormValue("wait"), "0s"))
	if errLease != nil || errWait != nil || lease <= 0 {
		return Job{}, fmt.Errorf("%w: the parameters 'for' and 'wait' must be durations, such as 30s or 5m", errRequest)
	}
	waiting, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	for {
		job, err := do(r, db, take, lease)
		if !errors.Is(err, errNoJob) {
			return job, err
		}
		err = db.Wait(waiting, anyWaits)
		if waiting.Err() != nil {
			return job, errNoJob
		} else if err != nil {
			return job, err
		}
	}
}

func answer(w http.ResponseWriter, value any, err error) {
	switch {
	case err == nil:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(value) // it fails only if the client has gone
	case errors.Is(err, errNoJob):
		w.WriteHeader(http.StatusNoContent)
	case errors.Is(err, errNoLease):
		http.Error(w, errNoLease.Error(), http.StatusNotFound)
	case errors.Is(err, errRequest):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, raftsql.ErrKeyReused):
		http.Error(w, raftsql.ErrKeyReused.Error(), http.StatusBadRequest)
	default:
		clientport.Fail(w, err)
	}
}
