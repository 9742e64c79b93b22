// Package lists has the operations on slices that the standard library lacks. None of them changes the elements of its
// input, and an empty result is nil.
package lists

import (
	"fmt"
	"slices"
)

// Map converts each element.
func Map[From, To any](list []From, convert func(From) To) []To {
	out := slices.Grow([]To(nil), len(list))
	for _, element := range list {
		out = append(out, convert(element))
	}
	return out
}

// FlatMap converts each element to a list, and concatenates those.
func FlatMap[From, To any](list []From, convert func(From) []To) []To {
	return slices.Concat(Map(list, convert)...)
}

// Strings returns the text of each element.
func Strings[T fmt.Stringer](list []T) []string { return Map(list, T.String) }

// Filter returns the elements that match.
func Filter[T any](list []T, matches func(T) bool) (out []T) {
	for _, element := range list {
		if matches(element) {
			out = append(out, element)
		}
	}
	return out
}

// Find returns the first element that matches.
func Find[T any](list []T, matches func(T) bool) (element T, found bool) {
	if i := slices.IndexFunc(list, matches); i >= 0 {
		return list[i], true
	}
	return element, false
}

// First is like [Find], for callers that take the zero value to mean that nothing matches.
func First[T any](list []T, matches func(T) bool) T {
	element, _ := Find(list, matches)
	return element
}

// AppendNew appends an element, unless the list contains it.
func AppendNew[T comparable](list []T, element T) []T {
	if slices.Contains(list, element) {
		return list
	}
	return append(list, element)
}
