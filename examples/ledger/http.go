package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/raft/raft/replica"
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
	mux.HandleFunc("PUT /members/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
		former, formerErr := strconv.ParseUint(r.FormValue("replaces"), 10, 64)
		switch {
		case err != nil:
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		case r.FormValue("replaces") == "":
			err = member.Add(r.Context(), id, r.FormValue("address"))
		case formerErr != nil:
			http.Error(w, formerErr.Error(), http.StatusBadRequest)
			return
		default:
			err = member.Replace(r.Context(), former, id, r.FormValue("address"))
		}
		answer(w, "done", err)
	})
	mux.HandleFunc("DELETE /members/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer(w, "done", member.Remove(r.Context(), id))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		mux.ServeHTTP(w, r.WithContext(ctx))
	})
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
