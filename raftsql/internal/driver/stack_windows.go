package driver

import (
	"reflect"

	"golang.org/x/sys/windows"
)

// forbidAccess makes each access to whole pages of mapped memory a fault.
func forbidAccess(region []byte) error {
	var former uint32
	return windows.VirtualProtect(reflect.ValueOf(region).Pointer(), uintptr(len(region)), windows.PAGE_NOACCESS, &former)
}
