package codec

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
)

// place is an addressable value into which unmarshalClassic decodes.
type place struct {
	reflect.Value
	// methods is set if the Unmarshal methods of the value count here.
	methods bool
}

// placeOf returns the place of a field or an element. The methods that a struct without a name embeds do not count there.
func placeOf(v reflect.Value) place {
	return place{Value: v, methods: v.Type().Name() != "" && v.CanInterface()}
}

// target follows all pointers, and allocates those that are nil. A named pointer type hides the methods.
func (p place) target() place {
	for p.Kind() == reflect.Pointer {
		if p.IsNil() {
			p.Set(reflect.New(p.Type().Elem()))
		}
		p = place{Value: p.Elem(), methods: p.Type().Name() == ""}
	}
	return p
}

// receiver returns a pointer to the value, or nil if its methods do not count.
func (p place) receiver() any {
	if !p.methods {
		return nil
	}
	return p.Addr().Interface()
}

// needsV2 reports whether package json must decode the value, by a method that only exists with jsonV2.
func (p place) needsV2() bool { return p.methods && traitsOf(p.Type()).ownV2 }

func (p place) decodesItself() bool {
	switch p.receiver().(type) {
	case json.Unmarshaler, encoding.TextUnmarshaler:
		return true
	}
	return p.needsV2()
}

// store decodes a text that is not empty. With the option "string", it need not be valid JSON.
func (p place) store(text []byte) *fault {
	null := text[0] == 'n'
	if !null {
		p = p.target()
	}
	if p.needsV2() || p.Kind() == reflect.Interface {
		return undecodable(json.Unmarshal(text, p.Addr().Interface()))
	}
	content, isString := contentOf(text)
	switch own := p.receiver().(type) {
	case json.Unmarshaler:
		return undecodable(own.UnmarshalJSON(text))
	case encoding.TextUnmarshaler:
		if isString {
			return undecodable(own.UnmarshalText(content))
		}
		if !null {
			return misfit(text, p.Value)
		}
	}
	if isString {
		return p.storeString(content)
	}
	return p.storeLiteral(text)
}

func (p place) storeString(content []byte) *fault {
	switch {
	case p.Type() == numberType && !isNumber(content):
	case p.Kind() == reflect.String:
		p.SetString(string(content))
		return nil
	case p.Kind() == reflect.Slice && p.Type().Elem().Kind() == reflect.Uint8:
		return undecodable(setBase64(p.Value, content))
	}
	return misfit(strconv.AppendQuote(nil, string(content)), p.Value)
}

func (p place) storeLiteral(text []byte) *fault {
	switch kind := p.Kind(); {
	case string(text) == "null":
		if kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map {
			p.SetZero()
		}
	case kind == reflect.Bool && (string(text) == "true" || string(text) == "false"):
		p.SetBool(text[0] == 't')
	case beginsNumber(text[0]):
		return p.storeNumber(text)
	default:
		return misfit(text, p.Value)
	}
	return nil
}

func (p place) storeNumber(text []byte) *fault {
	fits := false
	switch {
	case p.Type() == numberType:
		p.SetString(string(text))
		fits = true
	case p.CanInt():
		n, err := strconv.ParseInt(string(text), 10, p.Type().Bits())
		p.SetInt(n)
		fits = err == nil
	case p.CanUint():
		n, err := strconv.ParseUint(string(text), 10, p.Type().Bits())
		p.SetUint(n)
		fits = err == nil
	case p.CanFloat():
		f, err := strconv.ParseFloat(string(text), p.Type().Bits())
		p.SetFloat(f)
		fits = err == nil
	}
	if !fits {
		return misfit(text, p.Value)
	}
	return nil
}

// keyDecoder returns the function that decodes a name into such a key of a map, or nil.
func keyDecoder(key reflect.Value) func(p place, name []byte) *fault {
	switch {
	case implements[encoding.TextUnmarshaler](key.Addr().Type()):
		return place.store
	case key.Kind() == reflect.String:
		return func(p place, name []byte) *fault {
			content, _ := contentOf(name)
			p.SetString(string(content))
			return nil
		}
	case key.CanInt() || key.CanUint():
		return func(p place, name []byte) *fault { return p.storeNumber(unquote(name)) }
	}
	return nil
}

// contentOf returns the content of a JSON string. It reports false for any other text.
func contentOf(text []byte) ([]byte, bool) {
	if text[0] != '"' || text[len(text)-1] != '"' {
		return nil, false
	}
	r := reader{data: text}
	if content, ok := r.string(); ok {
		return content, r.at == len(text)
	}
	var content string
	err := json.Unmarshal(text, &content)
	return []byte(content), err == nil
}

func setBase64(v reflect.Value, text []byte) error {
	b := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	n, err := base64.StdEncoding.Decode(b, text)
	v.SetBytes(b[:n])
	return err
}

func beginsNumber(b byte) bool { return b == '-' || b >= '0' && b <= '9' }

func isNumber(text []byte) bool {
	return json.Valid(text) && beginsNumber(text[0]) && len(bytes.TrimSpace(text)) == len(text)
}

func misfit(text []byte, v reflect.Value) *fault {
	return undecodable(&json.UnmarshalTypeError{Value: fmt.Sprintf("%.40s", text), Type: v.Type()})
}

func undecodable(err error) *fault {
	if err == nil {
		return nil
	}
	return faultf("cannot be decoded: %w", err)
}
