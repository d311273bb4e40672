/** Lets modules import stylesheets, which the bundler emits as separate files. */
declare module "*.css";
