package codec

import (
	"math"
	"reflect"
	"strconv"
	"time"
)

// These functions write the same text as packages strconv and time, but are faster for usual values.

// appendFloat appends the shortest decimal without an exponent. It has a shortcut for prices and the like.
func appendFloat(out []byte, v reflect.Value) []byte {
	const partsInOne = 10_000
	x := v.Float()
	parts := math.RoundToEven(x * partsInOne)
	// No two decimals of up to 15 digits give the same float64. So if one gives x, it is the shortest.
	usual := v.Kind() == reflect.Float64 && parts > 0 && parts < 1e15 && parts/partsInOne == x
	if !usual {
		return strconv.AppendFloat(out, x, 'f', -1, v.Type().Bits())
	}
	out = strconv.AppendUint(out, uint64(parts)/partsInOne, 10)
	return appendFraction(out, uint64(parts)%partsInOne*(billion/partsInOne))
}

// appendTime appends a time as its AppendText does. It has a shortcut for times without an offset.
func appendTime(out []byte, t time.Time) ([]byte, error) {
	if _, offset := t.Zone(); offset != 0 {
		return t.AppendText(out)
	}
	year, month, day := t.Date()
	if year < 0 || year > 9999 {
		return t.AppendText(out)
	}
	hour, minute, second := t.Clock()
	out = appendPair(out, year/100)
	out = appendPair(out, year%100)
	out = appendPair(append(out, '-'), int(month))
	out = appendPair(append(out, '-'), day)
	out = appendPair(append(out, 'T'), hour)
	out = appendPair(append(out, ':'), minute)
	out = appendPair(append(out, ':'), second)
	out = appendFraction(out, uint64(t.Nanosecond()))
	return append(out, 'Z'), nil
}

// appendPair appends a number below 100 as two digits.
func appendPair(out []byte, n int) []byte { return append(out, '0'+byte(n)/10, '0'+byte(n)%10) }

const billion = 1_000_000_000

// appendFraction appends a point, and the decimals up to the last one that is not 0. It appends nothing for 0.
func appendFraction(out []byte, billionths uint64) []byte {
	if billionths > 0 {
		out = append(out, '.')
	}
	for rest := billionths; rest > 0; rest %= billion {
		rest *= 10
		out = append(out, '0'+byte(rest/billion))
	}
	return out
}
