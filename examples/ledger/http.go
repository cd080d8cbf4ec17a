package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func handler[M book](member *replica.Member[M, Transfer, string]) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /transfers", func(w http.ResponseWriter, r *http.Request) {
		amount, err := strconv.Atoi(r.FormValue("amount"))
		if err != nil {
			http.Error(w, "amount: "+err.Error(), http.StatusBadRequest)
			return
		}
		refused, err := member.Do(r.Context(), Transfer{From: r.FormValue("from"), To: r.FormValue("to"), Amount: amount})
		if err == nil && refused != "" {
			http.Error(w, refused, http.StatusConflict)
			return
		}
		answer(w, "done", err)
	})
	mux.HandleFunc("GET /accounts/{account}", func(w http.ResponseWriter, r *http.Request) {
		balance := 0
		err := member.Read(r.Context(), func(l M) { balance = l.Balance(r.PathValue("account")) })
		answer(w, balance, err)
	})
	mux.HandleFunc("GET /total", func(w http.ResponseWriter, r *http.Request) {
		total := 0
		err := member.Read(r.Context(), func(l M) { total = l.Total() })
		answer(w, total, err)
	})
	outer := http.NewServeMux()
	outer.Handle("/raft/", admin.Handler(member, admin.Options{Token: os.Getenv("RAFT_TOKEN")}))
	outer.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		mux.ServeHTTP(w, r.WithContext(ctx))
	})
	return outer
}

// requestTimeout is the longest time for a request. If there is no majority during that time, the
// answer says which members are missing.
const requestTimeout = 30 * time.Second

func answer(w http.ResponseWriter, value any, err error) {
	switch {
	case errors.Is(err, replica.ErrUnknownOutcome):
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, value)
	}
}
