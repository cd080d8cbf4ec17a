// Genproto generates the Go code of the .proto files that its arguments name, from the repository's root.
// It needs no protoc: the compiler is a library, and the plugin a tool of this module. To run it, use go generate.
package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

const (
	// root is the root directory of the repository, relative to the directory of this module.
	root = ".."
	// module is the import path of the repository's root.
	module = "github.com/raft/raft"
	// prefix begins a file's name in the protobuf registry of a program. No other file in the
	// program may have the same name.
	prefix = "raft/raft/"
	// importable is the include path for users. A file below it is registered under its path there, because
	// reflection finds an imported file only under the name that the import has.
	importable = "proto/"
)

func main() {
	for _, source := range os.Args[1:] {
		if err := generate(source); err != nil {
			fmt.Fprintln(os.Stderr, "genproto:", err)
			os.Exit(1)
		}
	}
}

func generate(source string) error {
	files, err := compile(source)
	if err != nil {
		return err
	}
	resp, err := runPlugin(&pluginpb.CodeGeneratorRequest{
		FileToGenerate: []string{files[len(files)-1].GetName()},
		Parameter:      proto.String("module=" + module),
		ProtoFile:      files,
	})
	if err != nil {
		return err
	}
	if resp.Error != nil || len(resp.GetFile()) != 1 {
		return fmt.Errorf("protoc-gen-go: %d files instead of one: %s", len(resp.GetFile()), resp.GetError())
	}
	generated := resp.GetFile()[0]
	return os.WriteFile(filepath.Join(root, filepath.FromSlash(generated.GetName())), []byte(generated.GetContent()), 0o644)
}

// compile returns the descriptors of the standard files that the source imports, and then its own, with its comments.
func compile(source string) ([]*descriptorpb.FileDescriptorProto, error) {
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(source)))
	if err != nil {
		return nil, err
	}
	registered := prefix + strings.TrimPrefix(source, importable+prefix)
	compiler := protocompile.Compiler{
		Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
			Accessor: protocompile.SourceAccessorFromMap(map[string]string{registered: string(text)}),
		}),
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := compiler.Compile(context.Background(), registered)
	if err != nil {
		return nil, fmt.Errorf("compile %s: %w", source, err)
	}
	var all []*descriptorpb.FileDescriptorProto
	imports := files[0].Imports()
	for i := range imports.Len() {
		all = append(all, protoutil.ProtoFromFileDescriptor(imports.Get(i).FileDescriptor))
	}
	return append(all, protoutil.ProtoFromFileDescriptor(files[0])), nil
}

// runPlugin runs protoc-gen-go as protoc would. It writes the request to the plugin's standard
// input, and reads the response from the plugin's standard output.
func runPlugin(req *pluginpb.CodeGeneratorRequest) (*pluginpb.CodeGeneratorResponse, error) {
	in, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("go", "tool", "protoc-gen-go")
	cmd.Stdin = bytes.NewReader(in)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("run protoc-gen-go: %w", err)
	}
	resp := &pluginpb.CodeGeneratorResponse{}
	return resp, proto.Unmarshal(out, resp)
}
