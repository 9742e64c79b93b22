package v1alpha1

import (
	"errors"

	kjson "sigs.k8s.io/json"
)

// UnmarshalJSON notes unknown fields in Unreadable. An error would keep a client from listing any object of the kind.
func (s *ResolutionPolicySpec) UnmarshalJSON(data []byte) (err error) {
	type plain ResolutionPolicySpec
	s.Unreadable, err = decodeStrictly(data, (*plain)(s))
	return err
}

// UnmarshalJSON notes unknown fields in Unreadable. An error would keep a client from listing any object of the kind.
func (s *DrillSpec) UnmarshalJSON(data []byte) (err error) {
	type plain DrillSpec
	s.Unreadable, err = decodeStrictly(data, (*plain)(s))
	return err
}

func decodeStrictly(data []byte, spec any) (unreadable string, err error) {
	unknown, err := kjson.UnmarshalStrict(data, spec, kjson.DisallowUnknownFields)
	if len(unknown) > 0 {
		unreadable = errors.Join(unknown...).Error()
	}
	return unreadable, err
}
