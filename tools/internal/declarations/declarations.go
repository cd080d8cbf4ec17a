// Package declarations reads Go files without the bodies of their functions. Checking the types of
// such files takes seconds where compiling them takes minutes.
package declarations

import (
	"go/ast"
	"go/parser"
	"go/token"
)

// Parse is for packages.Config.ParseFile. Imports look unused in its result, so ignore type errors.
func Parse(files *token.FileSet, name string, text []byte) (*ast.File, error) {
	file, err := parser.ParseFile(files, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			f.Body = nil
		}
	}
	return file, nil
}
