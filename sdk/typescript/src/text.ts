/** Cuts text between two characters, and replaces its lone surrogates. */
export function cut(text: string, bytes: number): string {
  const buffer = Buffer.alloc(bytes);
  return buffer.toString("utf8", 0, buffer.write(text));
}
