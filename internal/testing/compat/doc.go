// Package compat lets released versions judge a newer one. It has only tests, which ".ci/long last-release seeds" runs.
// docs/develop/long-checks.md describes them.
package compat
