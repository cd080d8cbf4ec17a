package main

// Most tests only write a value under a name, and read it back. If your commands differ, adapt these three functions.
// In a job queue, for example, commandToSet adds a job to the queue of that name, and questionFor asks for its newest job.

// commandToSet returns a command after which the name has this value. It must also work for a name that has a value.
func commandToSet(name, value string) []byte { return []byte(name + "=" + value) }

// questionFor returns a question for the value of a name. Query must also answer it for a name without a value.
func questionFor(name string) []byte { return []byte(name) }

// valueIn returns the value in the result of such a question.
func valueIn(result []byte) string { return string(result) }
