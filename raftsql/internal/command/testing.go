package command

// ForTests gives package sqltest what package raftsql does not export. That package sets the functions. Their arguments
// of the type any have its types.
var ForTests struct {
	// Program returns the program of an *App, and the names of its periodic commands.
	Program func(app any) (_ *Program, periodic []string, _ error)
	// Request returns the request for a *Command, its input and its []Option.
	Request func(app, command, input, options any) (Request, error)
}
