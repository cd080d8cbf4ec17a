// Package base holds the errors, causes and values that all parts of package replica share. It decides and does nothing.
package base
