// Finds the characters that would hide in a text or change how the rest of it is displayed.

const INVISIBLE = String.raw`[\p{Cc}\p{Cf}\p{Cs}\p{Z}\p{Default_Ignorable_Code_Point}\u2800\ufffc]`;
const PICTURE = String.raw`\p{Extended_Pictographic}`;
// Variation selectors and joiners that are part of an emoji have a visible effect.
const IN_EMOJI = String.raw`(?<=${PICTURE})\ufe0f|(?<=${PICTURE}[\ufe0f\p{Emoji_Modifier}]?)\u200d${PICTURE}`;

/** @param {string} allowed */
const except = (allowed) => new RegExp(`((?!${allowed}|${IN_EMOJI})${INVISIBLE})`, "u");

const PATTERNS = {
  /** A space is invisible at either end of a name, and after another space. */
  name: except("(?<=[^ ]) (?!$)"),
  line: except(" "),
  block: except(String.raw`[ \t\n]|\r\n`),
};

/**
 * The items at odd positions are the code points of the invisible characters, such as "U+202E".
 * @type {(text: string, kind: keyof typeof PATTERNS) => string[]}
 */
export const splitInvisible = (text, kind) =>
  text.split(PATTERNS[kind]).map((part, index) => (index % 2 ? codePoint(part) : part));

/** @param {string} character */
const codePoint = (character) =>
  `U+${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}`;

/**
 * For places that cannot hold elements.
 * @type {(text: string, kind?: keyof typeof PATTERNS) => string}
 */
export const escapeInvisible = (text, kind = "line") =>
  splitInvisible(text, kind)
    .map((part, index) => (index % 2 ? `<${part}>` : part))
    .join("");
