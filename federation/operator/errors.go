package operator

import "github.com/federator/federator/internal/feature/apierror"

// These are short names for the errors of package apierror.

func refused(err error) error { return apierror.Refused(err) }

func invalid(format string, args ...any) error { return apierror.Invalid(format, args...) }

func unmet(reason, format string, args ...any) error { return apierror.Unmet(reason, format, args...) }

func missing(kind, name string, known []string) error { return apierror.Missing(kind, name, known) }
