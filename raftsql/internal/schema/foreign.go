package schema

import (
	"database/sql"
	"fmt"
)

// SayChecked is the way past OtherTimes and LossyAction that needs no new release of the program.
const SayChecked = "If the file comes from raftsql, or you have checked that it suits the program as it is, run this in a " +
	"copy of the file, and restore the copy: CREATE TABLE raftsql_checked (a)"

// IsTrusted reports whether a file without a seal has a table that only raftsql creates, or that of SayChecked.
func IsTrusted(tx *sql.Tx) (trusted bool, _ error) {
	err := tx.QueryRow(`SELECT count(*) > 0 FROM sqlite_schema WHERE type = 'table'
		AND name IN ('raftsql_migrations', 'raftsql_once', 'raftsql_ticks', 'raftsql_state', 'raftsql_checked')`).Scan(&trusted)
	return trusted, err
}

// LossyAction describes a foreign key that deletes rows or erases their references, or returns "".
func LossyAction(tx *sql.Tx) (string, error) {
	var table, action string
	err := tx.QueryRow(`SELECT s.name, iif(k.on_update GLOB 'SET *', 'ON UPDATE ' || k.on_update, 'ON DELETE ' || k.on_delete)
		FROM sqlite_schema s, pragma_foreign_key_list(s.name) k
		WHERE s.type = 'table' AND (k.on_delete NOT IN ('NO ACTION', 'RESTRICT') OR k.on_update GLOB 'SET *') LIMIT 1`).Scan(&table, &action)
	if err == sql.ErrNoRows {
		return "", nil
	} else if err != nil {
		return "", err
	}
	return fmt.Sprintf("the table %q has a foreign key with %s", table, action), nil
}
