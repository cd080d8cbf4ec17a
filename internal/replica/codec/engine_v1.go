//go:build !goexperiment.jsonv2

package codec

// jsonV2 is set if package json is built on encoding/json/v2, which is the default since Go 1.27.
const jsonV2 = false
