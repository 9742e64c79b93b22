// Package must ends a test when a step that it depends on fails.
package must

// T is the part of [testing.TB] that property tests have too.
type T interface {
	Helper()
	Fatal(...any)
}

// OK ends the test if there is an error.
func OK(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Get returns the value of a call, and panics if the call failed.
func Get[V any](value V, err error) V {
	if err != nil {
		panic(err)
	}
	return value
}
