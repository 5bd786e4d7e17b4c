"""Names of locales, ICU's and the C library's, and what they mean for texts.

Source: Unicode Technical Standard 35, part 5, "Setting Options"; PostgreSQL docs, "Collation
Support".
"""

import re
from functools import cache
from typing import Final, NamedTuple

from sql.errors import FeatureNotSupported, InternalError, WrongObjectType
from sql.types.locales.icu_corrections import RESPELLED, adlam_rules
from sql.types.locales.locale_table import ICU_LOCALES

ASCII: Final = "C"
SIMPLE: Final = "simple"
BUILTIN_SIMPLE: Final = f"{SIMPLE} builtin"
BUILTIN_FULL: Final = "full builtin"


class Locale(NamedTuple):
    """All that a collation does.

    ``order`` is a tag of ``icu_order``, perhaps with rules (``split_order``), or "" for the order
    of code points. ``case`` is ``ASCII``, ``SIMPLE`` (one letter for one), that with a language
    behind a blank, ICU's of a language, or one of the builtin provider's two.
    """

    order: str = ""
    case: str = SIMPLE
    is_deterministic: bool = True
    is_of_database: bool = False
    """Set for a database's Turkish locale, in which regular expressions keep ASCII's cases."""


PLAIN: Final = Locale()
"""That of C.UTF-8."""
BUILTIN_LOCALES: Final = {
    "C": Locale(case=ASCII),
    "C.UTF-8": Locale(case=BUILTIN_SIMPLE),
    "PG_UNICODE_FAST": Locale(case=BUILTIN_FULL),
}
_TRUTHS: Final = {"": "true", "true": "true", "yes": "true", "false": "", "no": ""}
_STRENGTHS: Final = ("primary", "secondary", "tertiary", "quaternary", "identical")
_LEVELS: Final = ("level1", "level2", "", "level4", "identic")
_OPTIONS: Final[dict[str, dict[str, str]]] = {
    "ka": {"noignore": "noignore", "non-ignorable": "noignore", "shifted": "shifted"},
    "kb": _TRUTHS | {"false": "false", "no": "false"},
    "kc": _TRUTHS,
    "kf": {"upper": "upper", "lower": "lower", "false": "false", "no": "false"},
    "kk": _TRUTHS,
    "kn": _TRUTHS,
    "ks": dict(zip(_STRENGTHS, _LEVELS, strict=True)) | {v or "level3": v for v in _LEVELS},
    "kv": {each: each for each in ("space", "punct", "symbol", "currency")},
}
"""The values of each option; "" where it is as without."""
_OLD_KEYS: Final = {
    "colalternate": "ka",
    "colbackwards": "kb",
    "colcaselevel": "kc",
    "colcasefirst": "kf",
    "colnormalization": "kk",
    "colnumeric": "kn",
    "colstrength": "ks",
    "colreorder": "kr",
    "collation": "co",
    "maxvariable": "kv",
    "variabletop": "vt",
}
_TAG_VALUES: Final = {
    **{old: new or "level3" for old, new in zip(_STRENGTHS, _LEVELS, strict=True)},
    "yes": "",
    "true": "",
    "no": "false",
    "phonebook": "phonebk",
    "non-ignorable": "noignore",
}
"""The values of options that a language tag spells otherwise."""
_REFUSED: Final = {
    "co": "collation type",
    "kr": "reordering",
    "va": "variant",
    "vt": "variable top",
}
_VARIETIES: Final = {
    "bs-cyrl": "sr",
    "fa-af": "fa-AF",
    "fr-ca": "fr-CA",
    "sr-latn": "hr",
    "sr-me": "hr",
    "yue": "zh-TW",
    "yue-hans": "zh",
    "zh-hant": "zh-TW",
    "zh-hk": "zh-TW",
    "zh-mo": "zh-TW",
    "zh-tw": "zh-TW",
}
"""Scripts and regions that order otherwise than their language, as the library calls that order."""
_RULES_MARK: Final = "-x-"
_NOT_TAILORED: Final = ("ar", "da", "fr-CA", "ja", "mt", "th", "zh", "zh-TW")
"""Their keys have another form: capitals or variants first, accents backwards, weights by context,
or ignored punctuation."""
_ORDERED_AS: Final = {
    **dict.fromkeys(("aa", "bal", "cu", "dz", "sgs", "ssy", "vo", "wae"), "und"),
    "ars": "ar",
    "iw": "he",
    "mo": "ro",
    "sh": "hr",
    "yue-cn": "zh",
}
"""Languages with an order in the library but none in ICU, and aliases that the library lacks."""
RESPELLED_MARK: Final = "-exact"
"""Follows the language in the tag of an order that ``icu_corrections`` corrects."""
_LIBC_NAME: Final = re.compile(r"([a-z]{2,3})_([A-Z]{2})(?:\.(?i:utf-?8))?(@latin|@euro)?")
_LIBC_UNICODE: Final = re.compile(r"C\.(?i:utf-?8)")


def _parts(name: str) -> tuple[list[str], dict[str, str]]:
    """Split a locale, a language tag or one with ``@key=value``, into its subtags and options."""
    head, _, keywords = name.lower().partition("@")
    head, _, extension = head.partition(".")[0].replace("_", "-").partition("-u-")
    options = {
        key: value.lstrip("-")
        for key, value in re.findall(r"\b(\w\w)\b((?:-\w{3,})*)", extension.partition("-x-")[0])
    }
    for pair in filter(None, keywords.split(";")):
        key, _, value = pair.partition("=")
        options[_OLD_KEYS.get(key.strip(), "")] = value.strip()
    is_language = re.match(r"[a-z]{2,3}(-|$)", head) is not None
    return head.split("-") if is_language else ["und"], options


def icu_order(name: str) -> str:
    """Return a locale's order as a tag of one spelling; 0A000 for what cannot be honoured."""
    subtags, options = _parts(name)
    kept: list[str] = []
    if subtags[0] == "de" and options.get("co") in ("phonebk", "phonebook"):
        kept += ("co", "phonebk")
        del options["co"]
    for key, noun in _REFUSED.items():
        if options.get(key, "standard") != "standard":
            raise FeatureNotSupported(
                f'the {noun} "{options[key]}" of ICU locale "{name}" is not supported'
            )
    for key in sorted(options.keys() & _OPTIONS.keys()):
        value = _OPTIONS[key].get(options[key])
        if value is None:
            raise InternalError(
                f'could not open collator for locale "{name}": U_ILLEGAL_ARGUMENT_ERROR'
            ).in_18(sqlstate="22023")
        kept += (key, value) if value else ()
    language = subtags[0]
    base = _VARIETIES.get("-".join(subtags[:2])) or _VARIETIES.get(language, language)
    return "-".join((base, "u", *kept)) if kept else base


def language_tag(name: str) -> str | None:
    """Return the standard spelling of an ICU locale; None if it has none."""
    subtags, options = _parts(name)
    if not options and name not in ("", "root"):
        subtags = re.split("[-_]", name.lower().partition(".")[0])
    if "" in options or not re.fullmatch(r"[a-z]{2,8}", subtags[0]):
        return None
    words = subtags[:1]
    words += [{2: each.upper(), 4: each.title()}.get(len(each), each) for each in subtags[1:]]
    words += ["u"] if options else []
    for key, value in sorted(options.items()):
        words += filter(None, (key, _TAG_VALUES.get(value, value)))
    return "-".join(words)


def builtin_name(name: str) -> str:
    """Return the standard spelling of a locale of the builtin provider; 42809 for any other."""
    spelled = "C.UTF-8" if name == "C.UTF8" else name
    if spelled not in BUILTIN_LOCALES:
        raise WrongObjectType(f'invalid locale name "{name}" for builtin provider')
    return spelled


def icu_locale(
    name: str, rules: str | None = None, *, is_deterministic: bool = True, is_corrected: bool = True
) -> Locale:
    """Return what an ICU locale does; one that ICU does not know is the root's.

    Unless ``is_corrected``, the order is the library's own, which earlier releases have stored.
    As in PostgreSQL, rules cancel the options in a locale's name, even if they are empty.
    """
    subtags = _parts(name)[0]
    variety = "-".join(subtags[:2])
    order, _, options = icu_order(name).partition("-u-")
    if is_corrected:
        order = _ORDERED_AS.get(variety) or _ORDERED_AS.get(order, order)
    if is_corrected and variety == "ff-adlm":
        if options and rules is None:
            raise FeatureNotSupported(f'the options of ICU locale "{name}" are not supported')
        rules = adlam_rules() + (rules or "")
    if rules is not None and ("phonebk" in options or (rules and order in _NOT_TAILORED)):
        raise FeatureNotSupported(f'ICU rules with the locale "{name}" are not supported')
    if is_corrected and order in RESPELLED:
        order += RESPELLED_MARK
    if rules:
        order += _RULES_MARK + rules.encode().hex()
    elif options and rules is None:
        order += f"-u-{options}"
    return Locale(order, subtags[0], is_deterministic)


def needs_correction(name: str, rules: str | None = None) -> bool:
    """Tell whether the library's own order for a locale differs from ICU's."""
    return icu_locale(name, rules) != icu_locale(name, rules, is_corrected=False)


def split_order(order: str) -> tuple[str, str]:
    """Return the tag of an order's locale, and its tailoring rules."""
    tag, _, rules = order.partition(_RULES_MARK)
    return tag, bytes.fromhex(rules).decode()


@cache
def libc_locale(collate: str, ctype: str) -> Locale | None:
    """Return what a pair of the C library's locales does; None if one is unknown.

    No node's own library is asked, for all must agree: a language orders by ICU's rules for it.
    """
    found = []
    for name in (collate, ctype):
        match = _LIBC_NAME.fullmatch(name)
        if name in ("C", "POSIX"):
            found.append(Locale("", ASCII))
        elif _LIBC_UNICODE.fullmatch(name):
            found.append(PLAIN)
        elif match and match[1] in ICU_LOCALES.split():
            script = "Latn" if match[3] == "@latin" else match[2]
            case = f"{SIMPLE} {match[1]}" if match[1] in ("tr", "az") else SIMPLE
            found.append(Locale(icu_order(f"{match[1]}-{script}"), case))
        else:
            return None
    return Locale(found[0].order, found[1].case)
