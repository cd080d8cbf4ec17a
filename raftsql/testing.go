package raftsql

import (
	"maps"
	"slices"

	"github.com/raft/raft/raftsql/internal/command"
)

type anyCommand interface {
	requestOfAny(app *App, input any, options []Option) (command.Request, error)
}

func (c *Command[In, Out]) requestOfAny(app *App, input any, options []Option) (command.Request, error) {
	return c.request(app, input.(In), options)
}

func init() {
	command.ForTests.Program = func(app any) (*command.Program, []string, error) {
		a := app.(*App)
		return &a.program, slices.Sorted(maps.Keys(a.periods)), a.mistakes
	}
	command.ForTests.Request = func(app, c, input, options any) (command.Request, error) {
		return c.(anyCommand).requestOfAny(app.(*App), input, options.([]Option))
	}
}
