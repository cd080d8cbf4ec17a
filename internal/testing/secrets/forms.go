package secrets

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// A test plants these. They are short, so that a quotation that is cut still holds them.
const (
	// Text and Number are for commands, results, queries and stored values. No output may hold them.
	Text   = "Zq7horseK4x"
	Number = 1_937_465_821
	// Message is for the errors and panics of a state machine. Only the log and admitted requests may get it.
	Message = "Vw3stapleJ9y"
)

// form is one way to write a secret.
type form struct{ name, text string }

var (
	dataForms = append(append(formsOf("Text", Text), formsOf("Number", strconv.Itoa(Number))...),
		form{"Number in hex", strconv.FormatInt(Number, 16)}, form{"Number in hex", fmt.Sprintf("%X", Number)})
	messageForms = formsOf("Message", Message)
)

// formsOf needs no form for quoted text, because no secret has a character that quoting changes.
func formsOf(name, secret string) []form {
	decimal := strings.Trim(fmt.Sprint([]byte(secret)), "[]")
	forms := []form{
		{name, secret},
		{name + " in hex", hex.EncodeToString([]byte(secret))},
		{name + " in hex", fmt.Sprintf("%X", secret)},
		{name + " in hex", fmt.Sprintf("% x", secret)},
		{name + " in Go syntax", strings.Trim(strings.TrimPrefix(fmt.Sprintf("%#v", []byte(secret)), "[]byte"), "{}")},
		{name + " as decimal bytes", decimal},
		{name + " as decimal bytes", strings.ReplaceAll(decimal, " ", ",")},
	}
	for skipped := range 3 { // base64 encodes groups of three bytes, and the secret may begin anywhere in one
		groups := []byte(secret[skipped:])
		groups = groups[:len(groups)/3*3]
		forms = append(forms, form{name + " in base64", base64.StdEncoding.EncodeToString(groups)},
			form{name + " in base64", base64.URLEncoding.EncodeToString(groups)})
	}
	return forms
}

// find describes the first of the forms that an output holds, with its surroundings. It returns "" if there is none.
func find(output string, forms []form) string {
	const around = 200
	for _, f := range forms {
		if at := strings.Index(output, f.text); at >= 0 {
			return fmt.Sprintf("%s: %q", f.name, output[max(0, at-around):min(len(output), at+len(f.text)+around)])
		}
	}
	return ""
}
