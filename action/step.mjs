// What the main step and the post step share.

/**
 * Returns a variable that the runner sets.
 * @param {string} name
 * @returns {string}
 */
export function variable(name) {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set`);
  return value;
}

/**
 * Returns an input of the action, or "".
 * @param {string} name
 * @returns {string}
 */
export function input(name) {
  return process.env[`INPUT_${name.toUpperCase()}`]?.trim() ?? "";
}

/**
 * Runs a step, and reports its failure as an annotation.
 * @param {() => void | Promise<void>} step
 * @returns {Promise<void>}
 */
export async function run(step) {
  try {
    await step();
  } catch (error) {
    console.log(`::error::${error instanceof Error ? error.message : String(error)}`);
    process.exitCode = 1;
  }
}
