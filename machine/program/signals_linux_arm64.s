#include "textflag.h"

// The kernel calls relay with a siginfo_t as the second argument, whose first byte is the number of the signal.
TEXT relay<>(SB), NOSPLIT|NOFRAME, $0
	MOVD	·relayFile(SB), R0
	MOVD	$1, R2
	MOVD	$64, R8 // write
	SVC
	RET

GLOBL ·relayHandler(SB), RODATA, $8
DATA ·relayHandler(SB)/8, $relay<>(SB)
