"""The release: of the programs, the library and this package. The Makefile reads it here."""

VERSION = "0.6.0"
