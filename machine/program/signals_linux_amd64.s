#include "textflag.h"

// The kernel calls relay with a siginfo_t as the second argument, whose first byte is the number of the signal.
TEXT relay<>(SB), NOSPLIT|NOFRAME, $0
	MOVQ	·relayFile(SB), DI
	MOVQ	$1, DX
	MOVQ	$1, AX // write
	SYSCALL
	RET

GLOBL ·relayHandler(SB), RODATA, $8
DATA ·relayHandler(SB)/8, $relay<>(SB)
