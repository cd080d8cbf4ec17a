// Package repotests checks the repository itself. It has only tests.
//
// The tests named TestSource check imports, sizes and doc comments. Those named TestDocs check the
// manual: its links, and the files and programs that it shows.
package repotests
